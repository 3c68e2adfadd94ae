/**
 * The library imports the installed grpc-js through this file, because grpc-js would hang while a test replaces the timers.
 * Inside a user's bundle, a module has no file name, and grpc-js is a part of that bundle.
 */
const { requireWithRealTime } = require("../../dist/src/client/real-time-package.js");

module.exports = module.filename ? requireWithRealTime("@grpc/grpc-js", module.filename) : require("@grpc/grpc-js");
