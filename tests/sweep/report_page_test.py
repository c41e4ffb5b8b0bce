"""The report.html of real sweeps, in Chromium:

tests/run --bin build/release/bin --cluster tests/sweep/report_page_test.py
"""

import json
import shutil
import tempfile
import unittest
from pathlib import Path
from typing import Any

from support import skip_script
from support.processes import troupe

if not (shutil.which("chromium") and shutil.which("chromedriver")):
    skip_script("chromium or chromedriver is not installed")

from support.browser import start_chromium  # noqa: E402

from selenium.webdriver import ActionChains  # noqa: E402  # isort: skip
from selenium.webdriver.support.select import Select  # noqa: E402  # isort: skip

MARKUP = "</script><b>"
# Every tenth trial explodes. The others end between 0.301 and 0.349, and trial 1 is the best.
EXPLODING_TRIAL = """
echo loss=0.9
if [ $((TROUPE_TRIAL % 10)) = 0 ]; then echo loss=${TROUPE_TRIAL}000000; else echo loss=0.$((300 + TROUPE_TRIAL)); fi
"""
CHART = """
const chart = Chart.getChart(document.querySelector(`#${arguments[0]} canvas`));
const axis = ({type, min, max, ticks}) => ({type, min, max, labels: ticks.map(({label}) => [label].flat().join(""))});
const marks = chart.data.datasets.find(({label}) => label === "clipped")?.data ?? [];
return {x: axis(chart.scales.x), y: axis(chart.scales.y), marks: marks.length};
"""
# The offset of a point from the center of the progress chart.
OFFSET = """
const chart = Chart.getChart(document.querySelector("#progress canvas"));
const {x, y} = chart.data.datasets.flatMap(({data}) => data).find(({trial}) => trial?.number === arguments[0]);
return [chart.scales.x.getPixelForValue(x) - chart.width / 2, chart.scales.y.getPixelForValue(y) - chart.height / 2].map(Math.round);
"""
ROWS = """
const [titles, ...rows] = [...document.getElementById("trials").rows].map((row) => [...row.cells].map((cell) => cell.textContent));
return rows.map((cells) => Object.fromEntries(cells.map((text, i) => [titles[i], text])));
"""


class ReportPage(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.browser = start_chromium()
        cls.addClassCleanup(cls.browser.quit)

    def setUp(self) -> None:
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.out = str(self.directory / "out")

    def tearDown(self) -> None:
        self.assertEqual(
            [entry for entry in self.browser.get_log("browser") if entry["level"] == "SEVERE"], []
        )

    def open_report(self, script: str, **settings: Any) -> None:
        """Sweeps the shell script, whose arguments are name=value, and opens the sweep's report."""
        trial, file = self.directory / "trial.sh", self.directory / "sweep.yaml"
        trial.write_text(script)
        defaults = {
            "command": ["/bin/sh", str(trial), "${args_no_hyphens}"],
            "method": "grid",
            "troupe": {"cpus": 0.25, "wandb": False},
        }
        file.write_text(json.dumps(defaults | settings))
        troupe("sweep", "run", str(file), "--out", self.out, status=None)
        troupe("sweep", "report", self.out)
        self.browser.get(Path(self.out, "report.html").as_uri())

    def find(self, selector: str) -> Any:
        return self.browser.find_element("css selector", selector)

    def count(self, selector: str) -> int:
        return len(self.browser.find_elements("css selector", selector))

    def chart(self, name: str) -> dict[str, Any]:
        return self.browser.execute_script(CHART, name)

    def column(self, title: str) -> list[str]:
        return [row[title] for row in self.browser.execute_script(ROWS)]

    def test_stopped_trials_and_the_winner_have_their_own_colors(self) -> None:
        settings = {"cpus": 0.25, "concurrency": 1, "stopping": {"type": "asha", "max": 2}}
        self.open_report(
            'echo "loss=${1#x=}"; echo "loss=${1#x=}"',
            metric={"name": "loss"},
            parameters={"x": [2, 1, 3]},
            troupe=settings,
        )
        shapes = self.browser.execute_script("""return Chart.getChart(document.querySelector("#parameter-0 canvas")).data.datasets
            .flatMap(({data, pointStyle}) => data.map(({trial}) => [trial.number, pointStyle])).sort()""")
        self.assertEqual(shapes, [[1, "circle"], [2, "rectRot"], [3, "rect"]])
        troupe("sweep", "report", self.out, "--compare", "2,1")
        self.browser.refresh()
        colors = self.browser.execute_script(
            'return [...document.querySelectorAll("#compared th[scope=col]")].map(({style}) => style.color)'
        )
        self.assertEqual([color == "var(--good)" for color in colors], [True, False])

    def test_the_best_trial_is_named_beyond_5000_trials(self) -> None:
        self.open_report(
            "",
            command=["/bin/echo", "${args_no_hyphens}"],
            metric={"name": "score", "goal": "maximize"},
            parameters={"score": {"min": 1, "max": 5050}},
        )
        self.assertIn("trial 5050 with score 5050", self.find("#best").text)
        self.assertRegex(self.find("#sample").text, r"showing [\d,]+ of 5,050 trials")
        self.assertEqual(self.column("Trial")[:2], ["5050", "5049"])
        self.assertEqual(len(self.column("Trial")), 100)
        self.find("#next").click()
        self.assertIn("101 to 200 of", self.find("#rows").text)

    def test_the_table_sorts_and_filters(self) -> None:
        script = 'x=${1#x=}; echo loss=$((20 - x)); [ "$x" != 12 ]'
        self.open_report(script, metric={"name": "loss"}, parameters={"x": {"min": 1, "max": 12}})
        self.assertIn(
            "trial 11 with loss 9", self.find("#best").text
        )  # Trial 12 reports a lower loss, but fails.
        self.assertFalse(self.find("#sample").is_displayed())
        self.assertEqual(self.column("Trial"), [str(number) for number in [*range(11, 0, -1), 12]])
        self.find("#trials th button").click()
        self.assertEqual(self.column("x"), [str(number) for number in range(1, 13)])
        self.find("#trials th button").click()
        self.assertEqual(self.column("x"), [str(number) for number in range(12, 0, -1)])
        self.find("#search").send_keys("x=1")
        self.assertEqual(self.column("x"), ["12", "11", "10", "1"])
        Select(self.find("#state")).select_by_value("failed")
        self.assertEqual(self.column("Trial"), ["12"])

    def test_outliers_do_not_flatten_the_axes(self) -> None:
        rate = {"distribution": "log_uniform_values", "min": 1e-5, "max": 0.1}
        self.open_report(
            EXPLODING_TRIAL, method="random", run_cap=50, metric={"name": "loss"}, parameters={"lr": rate}
        )
        self.assertIn("trial 1 with loss 0.301", self.find("#best").text)
        self.assertEqual(self.chart("parameter-0")["x"]["type"], "logarithmic")
        self.assertIn("0.001", self.chart("parameter-0")["x"]["labels"])
        for scale, kind in (("log", "logarithmic"), ("linear", "linear")):
            Select(self.find("#scale-0")).select_by_value(scale)
            self.assertEqual(self.chart("progress")["y"]["type"], kind)
            self.assertGreaterEqual(len(self.chart("progress")["y"]["labels"]), 3)
            for name in ("progress", "parameter-0", "curves", "parallel"):
                self.assertLessEqual(self.chart(name)["y"]["max"], 1, name)
                self.assertEqual(self.chart(name)["marks"], 5, name)
                self.assertIn("5 trials outside the axis range", self.find(f"#{name} .note").text)
        self.find("#clip").click()
        self.assertGreater(self.chart("curves")["y"]["max"], 5e7)
        self.assertEqual(self.chart("curves")["marks"], 0)

    def test_a_metric_that_spans_decades_starts_on_a_log_scale(self) -> None:
        self.open_report(
            'echo "loss=1e-${1#x=}"', metric={"name": "loss"}, parameters={"x": {"min": 1, "max": 6}}
        )
        axis = self.chart("progress")["y"]
        self.assertEqual(axis["type"], "logarithmic")
        self.assertEqual(axis["labels"], ["1e-6", "1e-5", "0.0001", "0.001", "0.01", "0.1"])

    def test_user_text_stays_text(self) -> None:
        values = [MARKUP, "<!--<script>", "%DATA%", *(f"optimizer-{i}" for i in range(12))]
        self.open_report(
            "echo loss=$TROUPE_TRIAL", metric={"name": "loss"}, parameters={"kind": {"values": values}}
        )
        self.assertIn(MARKUP, self.find("#best").text)
        self.assertEqual(self.column("kind"), values)
        self.assertEqual(self.chart("parameter-0")["y"]["labels"], values)
        canvas = self.find("#progress canvas")
        ActionChains(self.browser).move_to_element_with_offset(
            canvas, *self.browser.execute_script(OFFSET, 1)
        ).click().perform()
        self.assertIn(MARKUP, self.find("#tip").text)
        self.assertIn(MARKUP, self.find("tr.selected").text)
        self.assertEqual(self.count("b"), 0)

    def test_several_metrics_have_a_front_and_no_overall_best(self) -> None:
        metrics = [{"name": "loss"}, {"name": "speed", "goal": "maximize"}]
        self.open_report(
            'echo "loss=${1#x=} speed=${1#x=}"', metrics=metrics, parameters={"x": {"values": [1, 2]}}
        )
        self.assertIn("Best loss: trial 1 with loss 1, speed 1", self.find("#best").text)
        self.assertIn("The Pareto front has 2 trials", self.find("body").text)

    def test_chosen_trials_are_compared(self) -> None:
        self.open_report(
            'x=${1#x=}; echo "loss=0.$x size=${x}0"; echo "loss=1 size=0"',
            metric={"name": "loss"},
            parameters={"x": {"values": [1, 2, 3]}},
        )
        self.assertFalse(self.find("#comparison").is_displayed())
        troupe("sweep", "report", self.out, "--compare", "3")
        self.browser.refresh()
        self.find("#trials input").click()
        rows = [row.text.split() for row in self.browser.find_elements("css selector", "#compared tr")]
        for row in ("Trial 3 Trial 1", "x 3 1", "size at the best step 30 10"):
            self.assertIn(row.split(), rows)
        self.assertIn("2", self.chart("comparison")["x"]["labels"])

    def test_one_trial(self) -> None:
        self.open_report("echo loss=0.5", metric={"name": "loss"}, parameters={"x": {"value": 1}})
        self.assertIn("trial 1 with loss 0.5", self.find("#best").text)
        self.assertIn("0.5", self.chart("progress")["y"]["labels"])

    def test_no_metric(self) -> None:
        self.open_report("true", parameters={"x": {"values": [1, 2]}})
        self.assertIn("no metric", self.find("#best").text)
        self.assertEqual(self.count("canvas"), 0)
        self.assertEqual(self.column("State"), ["complete", "complete"])


if __name__ == "__main__":
    unittest.main()
