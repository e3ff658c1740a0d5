%% The state of cart.go in both versions, and the conversion between them.
-module(cart).
-export([new/2, upgrade/1, receipt/1, expected/1]).

%% new returns a cart of version 1. Carts share no memory.
new(I, Lines) ->
    #{sum => 0, created => 1700000000000 + I, customer => iolist_to_binary([text(<<"owner-">>, I), "@example.org"]),
      attributes => maps:from_list([{text(<<"attribute-">>, A), text(<<"value-">>, I + A)} || A <- lists:seq(0, 7)]),
      lines => [line(N) || N <- lists:seq(I, I + Lines - 1)]}.

line(N) ->
    #{sku => text(<<"sku-">>, 1000000 + N), title => text(<<"Article number ">>, 1000 + N rem 9000), quantity => 1 + N rem 5,
      price => 499 + N rem 9500, tags => [binary:copy(<<"in-stock">>), text(<<"aisle-">>, N rem 10)]}.

text(Prefix, N) -> iolist_to_binary([Prefix, integer_to_binary(N)]).

%% upgrade renames the customer and gives every price a currency.
upgrade(#{lines := Lines} = Cart) ->
    {Owner, Rest} = maps:take(customer, Cart),
    Rest#{owner => Owner, lines := [L#{price := #{cents => Cents, currency => <<"USD">>}} || #{price := Cents} = L <- Lines]}.

%% receipt summarizes a cart of version 2, and fails for version 1.
receipt(#{owner := Owner} = Cart) ->
    summary(Owner, Cart, fun(#{cents := Cents, currency := <<"USD">>}) -> Cents end).

%% expected returns the receipt that a cart of version 1 has after its upgrade.
expected(#{customer := Owner} = Cart) -> summary(Owner, Cart, fun(Cents) -> Cents end).

summary(Owner, #{attributes := Attributes, lines := Lines}, Cents) ->
    Add = fun(#{quantity := Q, price := P, tags := T}, {Sum, Tags}) -> {Sum + Q * Cents(P), Tags + length(T)} end,
    {Owner, map_size(Attributes), lists:foldl(Add, {0, 0}, Lines)}.
