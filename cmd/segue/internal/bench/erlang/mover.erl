%% Moves processes to another node, and changes the code of processes in place,
%% while a client calls some of them. Each measurement is a line of JSON, in
%% microseconds.
-module(mover).
-export([main/1, born/2, client/2]).

-define(WORKERS, 2).
-define(CALL_US, 2000). % between two calls of the client
-define(MEET_MS, 20000).

%% main(["b@127.0.0.1", "c@127.0.0.1", "part,part", Small, Size, Lines, Callers, Large, LargeSize, Batch, ...]):
%% so many small and large processes with states of so many bytes, in batches of these
%% sizes. A cart has so many lines, and so many callers make the first calls.
main([Target, Client, Parts | Numbers]) ->
    [Small, Size, Lines, Callers, Large, LargeSize | Batches] = [list_to_integer(N) || N <- Numbers],
    B = list_to_atom(Target),
    put(client, list_to_atom(Client)),
    [ok = meet(Node, erlang:monotonic_time(millisecond) + ?MEET_MS) || Node <- [B, get(client)]],
    items = ets:new(items, [named_table, public, {read_concurrency, true}]),

    States = fun(I) -> state(I, Size) end,
    Carts = #{new => fun(I) -> cart:new(I, Lines) end, convert => true, query => receipt, expected => fun cart:expected/1, callers => Callers},
    Unchanged = Carts#{convert := false, query := expected},

    %% While large states move, the client calls small ones, which are there first.
    Called = min(Small, 1024),
    Mixed = Unchanged#{new := fun(I) when I =< Called -> state(I, Size); (I) -> state(I, LargeSize) end,
                       query := digest, expected := fun item:digest/1},

    Run = fun("transformed") -> [moved("transformed", Batch, B, Small, Small, Carts) || Batch <- Batches];
             ("unchanged") -> [moved("peace", Batch, B, Small, Small, Unchanged) || Batch <- Batches];
             ("large") -> moved("large", 1, B, Called, Called + Large, Mixed);
             ("upgrade") -> [changed(How, Small, fill(Small, States)) || How <- [together, each]]
          end,
    lists:foreach(Run, string:lexemes(Parts, ",")),
    halt(0).

meet(B, Until) ->
    case {net_adm:ping(B), erlang:monotonic_time(millisecond) < Until} of
        {pong, _} -> ok;
        {pang, true} -> timer:sleep(50), meet(B, Until)
    end.

%% state has the fields that a record of the benchmark has.
state(I, Size) ->
    Body = binary:copy(pattern(I), max(Size - 287, 16) div 16),
    #{sum => 0, created => 1700000000000 + I, updated => 1700000000000 + 2 * I, owner => I, parent => I div 10,
      version => I rem 7, views => I, score => -(I rem 101), ratio => I / 3, weight => I * 1.5, open => I rem 2 =:= 0,
      hidden => false, name => <<"record ", (integer_to_binary(I))/binary>>, title => text(<<"A record like the others">>),
      mail => <<"owner-", (integer_to_binary(I))/binary, "@example.org">>, city => text(<<"Springfield">>),
      country => text(<<"Nowhere">>), language => text(<<"en">>), note => text(<<"made to be measured">>), body => Body}.

text(Text) -> binary:copy(Text). % nothing is shared, as if it had come over a network

pattern(I) -> <<(erlang:phash2(I, 1 bsl 32)):64, (erlang:phash2(-I, 1 bsl 32)):64>>.

fill(Count, State) ->
    [begin Pid = item:start(State(I)), ets:insert(items, {I, Pid}), Pid end || I <- lists:seq(1, Count)].

%% A client on a node of its own calls one of the first Called processes at a steady rate, each
%% time in a new process, so that a call that waits holds up no other. Moved processes forward.
start_client(Called, Pids) ->
    Client = spawn_link(get(client), ?MODULE, client, [self(), list_to_tuple(lists:sublist(Pids, Called))]),
    receive {Client, started} -> Client end.

client(Parent, Pids) ->
    erlang:garbage_collect(),
    Parent ! {self(), started},
    call(Pids, us(), 0, []).

call(Pids, Due, Sent, Times) ->
    receive
        {took, Time} -> call(Pids, Due, Sent, [Time | Times]);
        {stop, Who} -> Who ! {self(), rest(Sent - length(Times), Times)}
    after max(Due - us() + 999, 0) div 1000 ->
        Self = self(),
        Pid = element(rand:uniform(tuple_size(Pids)), Pids),
        spawn_link(fun() ->
            Began = us(),
            _ = gen_server:call(Pid, {add, 1}, infinity),
            Self ! {took, us() - Began}
        end),
        call(Pids, Due + ?CALL_US, Sent + 1, Times)
    end.

rest(0, Times) -> Times;
rest(N, Times) -> receive {took, Time} -> rest(N - 1, [Time | Times]) end.

stop(Client) ->
    Client ! {stop, self()},
    receive {Client, Times} -> Times end.

%% moved creates and moves Count processes, reads each once and prints what it took.
moved(Name, Batch, B, Called, Count, #{new := New, convert := Convert, expected := Expected} = Workload) ->
    Pids = fill(Count, New),
    Client = start_client(Called, Pids),
    CPU = cpu(B),
    Began = us(),
    Ids = lists:seq(1, length(Pids)),
    workers(fun(Part) -> batches(Part, Batch, B, Convert) end, lists:zip(Ids, Pids)),
    Wall = us() - Began,
    Spent = cpu(B) - CPU,
    Times = stop(Client),
    {Calls, Replies} = first_calls(Count, Workload),
    lists:foreach(fun({I, Reply}) -> Reply = Expected(New(I)) end, Replies),
    Pauses = [gen_server:call(P, pause, infinity) || P <- Pids],
    print(Name, Batch, Wall, Wall + Calls, Spent, Times, Pauses),
    forget(Pids).

%% first_calls reads every process, and returns the time that took and the replies.
first_calls(Count, #{query := Query, callers := Callers}) ->
    Self = self(),
    Call = fun(I) -> {I, gen_server:call(ets:lookup_element(items, I, 2), Query, infinity)} end,
    Caller = fun(First) ->
        Replies = [Call(I) || I <- lists:seq(First, Count, Callers)],
        Self ! {self(), us(), Replies}
    end,
    Began = us(),
    Pids = [spawn_link(fun() -> Caller(First) end) || First <- lists:seq(1, min(Callers, Count))],
    {Ends, Lists} = lists:unzip([receive {Pid, End, Replies} -> {End, Replies} end || Pid <- Pids]),
    {lists:max(Ends) - Began, lists:append(Lists)}.

batches([], _, _, _) -> ok;
batches(List, Batch, B, Convert) ->
    {Now, Later} = lists:split(min(Batch, length(List)), List),
    Asked = [gen_server:send_request(Pid, leave) || {_, Pid} <- Now],
    States = [begin {reply, State} = gen_server:receive_response(R, infinity), State end || R <- Asked],
    There = erpc:call(B, ?MODULE, born, [States, Convert], infinity),
    [begin Pid ! {there, New}, ets:insert(items, {I, New}) end || {{I, Pid}, New} <- lists:zip(Now, There)],
    batches(Later, Batch, B, Convert).

born(States, false) -> [item:start(State) || State <- States];
born(States, true) -> [item:start(cart:upgrade(State)) || State <- States].

%% changed changes the code of all processes in place, as a release handler does,
%% who suspends them together, or each by itself.
changed(How, Called, Pids) ->
    {ok, New} = file:read_file("new/item.beam"),
    Load = fun() -> {module, item} = code:load_binary(item, "new/item.beam", New) end,
    Client = start_client(Called, Pids),
    {CPU, _} = statistics(runtime),
    Began = us(),
    Pauses = change(How, Load, Pids),
    Wall = us() - Began,
    {Now, _} = statistics(runtime),
    print(How, 1, Wall, 0, (Now - CPU) * 1000, stop(Client), Pauses),
    forget(Pids),
    code:purge(item),
    {module, item} = code:load_file(item),
    code:purge(item).

change(together, Load, Pids) ->
    Suspended = [begin At = us(), ok = sys:suspend(P, infinity), At end || P <- Pids],
    Load(),
    [ok = sys:change_code(P, item, undefined, [], infinity) || P <- Pids],
    [begin ok = sys:resume(P, infinity), us() - At end || {P, At} <- lists:zip(Pids, Suspended)];
change(each, Load, Pids) ->
    Load(),
    [begin
        At = us(),
        ok = sys:suspend(P, infinity),
        ok = sys:change_code(P, item, undefined, [], infinity),
        ok = sys:resume(P, infinity),
        us() - At
    end || P <- Pids].

workers(Do, List) ->
    {One, Other} = lists:split(length(List) div ?WORKERS, List),
    Refs = [element(2, spawn_monitor(fun() -> Do(Part) end)) || Part <- [One, Other]],
    [receive {'DOWN', Ref, process, _, normal} -> ok end || Ref <- Refs].

%% forget ends all processes and what they left behind.
forget(Pids) ->
    [exit(Pid, kill) || Pid <- Pids],
    [exit(Pid, kill) || {_, Pid} <- ets:tab2list(items)],
    ets:delete_all_objects(items),
    erlang:garbage_collect(),
    ok.

print(Name, Batch, Wall, Served, CPU, Client, Pauses) ->
    io:format("{\"name\":\"~s\",\"batch\":~b,\"wall\":~b,\"served\":~b,\"cpu\":~b,\"client\":~s,\"pause\":~s,\"calls\":~b}~n",
              [Name, Batch, Wall, Served, CPU, quantiles(Client), quantiles(Pauses), length(Client)]).

quantiles([]) -> "[0,0,0]";
quantiles(Times) ->
    Sorted = list_to_tuple(lists:sort(Times)),
    At = fun(Percent) -> element(max(1, (tuple_size(Sorted) * Percent + 99) div 100), Sorted) end,
    io_lib:format("[~b,~b,~b]", [At(50), At(99), At(100)]).

us() -> erlang:monotonic_time(microsecond).

cpu(B) ->
    {Here, _} = statistics(runtime),
    {There, _} = erpc:call(B, erlang, statistics, [runtime]),
    (Here + There) * 1000.
