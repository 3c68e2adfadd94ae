import { expect, test } from "vitest";
import { MetricPage } from "../../../src/server/client-port/metrics/metric-page.ts";

test("a page has the text format of Prometheus, with escaped labels and cumulative buckets", () => {
  const page = new MetricPage();
  page.gauge("a", "One\\two\nlines.", () => Number.POSITIVE_INFINITY);
  page.counter("b", "B.", () => [{ labels: { name: 'x"\\\ny', id: "1" }, value: 2 }]);
  const distribution = { bounds: [0.5, 1], counts: [1, 2], count: 4, sum: 9 };
  page.histogram("c", "C.", () => [{ labels: { to: "m" }, value: distribution as never }]);
  expect(page.text()).toBe(String.raw`# HELP a One\\two\nlines.
# TYPE a gauge
a +Inf

# HELP b B.
# TYPE b counter
b{name="x\"\\\ny",id="1"} 2

# HELP c C.
# TYPE c histogram
c_bucket{le="0.5",to="m"} 1
c_bucket{le="1",to="m"} 3
c_bucket{le="+Inf",to="m"} 4
c_sum{to="m"} 9
c_count{to="m"} 4
`);
});
