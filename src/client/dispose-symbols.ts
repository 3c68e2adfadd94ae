/**
 * Node 20 defines the symbols of `using` only in its main context. Jest 29 runs tests in another one, where every `await using`
 * would throw. Importing this module gives them the values that Node uses.
 */
const symbols = Symbol as { dispose?: symbol; asyncDispose?: symbol };
symbols.dispose ??= Symbol.for("nodejs.dispose");
symbols.asyncDispose ??= Symbol.for("nodejs.asyncDispose");
