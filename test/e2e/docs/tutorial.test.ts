import { quorate } from "../../support/cluster.ts";
import { testTutorial } from "./tutorial.ts";

testTutorial(quorate, async (json) => `${JSON.parse(json).ID}`);
