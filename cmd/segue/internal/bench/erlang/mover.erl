%% Moves processes to another node while a client calls them. Each measurement is a line of JSON, in
%% microseconds.
-module(mover).
-export([main/1, born/2, client/2]).

-define(WORKERS, 2).
-define(CALL_US, 2000). % between two calls of the client
-define(MEET_MS, 20000).

%% main(["b@127.0.0.1", "c@127.0.0.1", "part,part", Count, Lines, Callers, Batch, ...]):
%% so many carts, in batches of these sizes. A cart has so many lines, and so many callers make the first calls.
main([Target, Client, Parts | Numbers]) ->
    [Count, Lines, Callers | Batches] = [list_to_integer(N) || N <- Numbers],
    B = list_to_atom(Target),
    put(client, list_to_atom(Client)),
    [ok = meet(Node, erlang:monotonic_time(millisecond) + ?MEET_MS) || Node <- [B, get(client)]],
    items = ets:new(items, [named_table, public, {read_concurrency, true}]),

    Carts = #{new => fun(I) -> cart:new(I, Lines) end, convert => true, query => receipt, expected => fun cart:expected/1, callers => Callers},
    Unchanged = Carts#{convert := false, query := expected},

    Run = fun("transformed") -> [moved("transformed", Batch, B, Count, Carts) || Batch <- Batches];
             ("unchanged") -> [moved("peace", Batch, B, Count, Unchanged) || Batch <- Batches]
          end,
    lists:foreach(Run, string:lexemes(Parts, ",")),
    halt(0).

meet(B, Until) ->
    case {net_adm:ping(B), erlang:monotonic_time(millisecond) < Until} of
        {pong, _} -> ok;
        {pang, true} -> timer:sleep(50), meet(B, Until)
    end.

fill(Count, State) ->
    [begin Pid = item:start(State(I)), ets:insert(items, {I, Pid}), Pid end || I <- lists:seq(1, Count)].

%% A client on a node of its own calls a random process at a steady rate, each
%% time in a new process, so that a call that waits holds up no other. Moved processes forward.
start_client(Pids) ->
    Client = spawn_link(get(client), ?MODULE, client, [self(), list_to_tuple(Pids)]),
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
moved(Name, Batch, B, Count, #{new := New, convert := Convert, expected := Expected} = Workload) ->
    Pids = fill(Count, New),
    Client = start_client(Pids),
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
    print(Name, Wall, Wall + Calls, Spent, Times, Pauses),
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

print(Name, Wall, Served, CPU, Client, Pauses) ->
    io:format("{\"name\":\"~s\",\"wall\":~b,\"served\":~b,\"cpu\":~b,\"client\":~s,\"pause\":~s,\"calls\":~b}~n",
              [Name, Wall, Served, CPU, quantiles(Client), quantiles(Pauses), length(Client)]).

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
