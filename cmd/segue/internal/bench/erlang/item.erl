%% A process with a state. It can leave for another node; then it passes on what
%% still comes.
-module(item).
-behaviour(gen_server).
-export([start/1, init/1, handle_call/3, handle_cast/2]).

start(State) ->
    {ok, Pid} = gen_server:start(?MODULE, State, []),
    Pid.

init(State) -> {ok, State}.

handle_call({add, By}, _From, #{sum := Sum} = State) ->
    {reply, Sum + By, State#{sum := Sum + By}};
handle_call(receipt, _From, State) when is_map(State) -> {reply, cart:receipt(State), State};
handle_call(expected, _From, State) when is_map(State) -> {reply, cart:expected(State), State};
%% From here to the answer, which says where the process goes on, nothing is served.
handle_call(leave, From, State) when is_map(State) ->
    Began = erlang:monotonic_time(microsecond),
    gen_server:reply(From, State),
    receive
        {there, Pid} -> {noreply, {Pid, erlang:monotonic_time(microsecond) - Began}}
    end;
handle_call(pause, _From, {_Pid, Pause} = State) -> {reply, Pause, State};
handle_call(Request, From, {Pid, _Pause} = State) ->
    Pid ! {'$gen_call', From, Request},
    {noreply, State}.

handle_cast(_Message, State) -> {noreply, State}.
