/**
 * The library imports the installed grpc-js through this file, because grpc-js would hang while a test replaces the timers.
 * Inside a user's bundle, a module has no file name, and grpc-js is a part of that bundle.
 */
const { requireWithRealTime } = require("../../src/client/real-time-package.ts");

let ofProgram;

/** Loaded for the first client, so a tracer may also be set up after the imports. */
function instanceOfProgram() {
  ofProgram ??= require("@grpc/grpc-js");
  return ofProgram;
}

/** Tracers wrap the methods of the program's `Client`. That class needs no timers, and accepts only its own `Metadata`. */
function withClientOfProgram(own) {
  return {
    ...own,
    get Client() {
      return instanceOfProgram().Client;
    },
    get Metadata() {
      return instanceOfProgram().Metadata;
    },
  };
}

module.exports = module.filename
  ? withClientOfProgram(requireWithRealTime("@grpc/grpc-js", module.filename))
  : instanceOfProgram();
