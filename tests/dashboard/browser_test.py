"""The dashboard in Chromium. If $TROUPE_PICTURES names a directory, screenshots of the views are saved there."""

import json
import os
import time
import unittest
from pathlib import Path

from support import serving
from support.processes import troupe
from support.waiting import TIMEOUT_SECONDS, wait_until

from browser_case import SCREENSHOTS, BrowserCase
from monitoring_case import IMAGE, WITH_GPUS

# For each chart, whether it shows the line of the best trial, which is the only green element.
SHOWS_BEST_TRIAL = """return [...document.querySelectorAll("canvas")].map((one) => one.getContext("2d").getImageData(0, 0, one.width, one.height)
  .data.some((green, i, all) => i % 4 == 1 && green > all[i - 1] + 40 && green > all[i + 1] + 40 && all[i + 2] == 255))"""
# For each chart, the upper end of its vertical axis and the number of points that it draws.
CHARTS = """return [...document.querySelectorAll("canvas")].map((canvas) => Chart.getChart(canvas))
  .map((chart) => ({max: chart.scales.y.max, points: chart.data.datasets.flatMap(({data}) => data).filter(({y}) => y !== null).length}))"""
RACKS_OF_JOB = """return [...document.querySelectorAll(".gpu")].filter((gpu) => gpu.title.includes(arguments[0]))
  .map((gpu) => gpu.closest(".rack").firstChild.textContent)"""
# Trial 1 diverges after the lowest loss, trial 2 exceeds its time limit, and trial 3 explodes.
UNEVEN_TRIAL = """
case $TROUPE_TRIAL in
  1) echo loss=0.1; echo loss=nan ;;
  2) echo loss=0.9; exec sleep 1000 ;;
  3) echo loss=0.9; echo loss=1000000 ;;
  *) echo loss=0.9; echo loss=0.$TROUPE_TRIAL ;;
esac
"""
os.environ["TROUPE_USER"] = "user@login"


class Browser(BrowserCase):
    def jobs_are_followed_and_stopped(self) -> None:
        self.go("jobs")
        Path("train").write_text(
            "echo '<b>first</b>'; until [ -e on ]; do sleep 0.1; done; echo second; sleep 1000"
        )
        number = json.loads(
            troupe("job", "submit", "--json", "--name", "training", "--gpus", "2", "--", "sh", "train").stdout
        )["job"]
        self.shows("training\trunning")  # without a page reload
        self.browser.find_element("id", "search").send_keys("training")
        self.shows("1 result\n")
        self.click('td a[href*="log="]')
        self.shows("<b>first</b>")
        Path("on").touch()
        self.shows("second")
        troupe("job", "submit", "--gpus", "1", "--", "true")
        for name, expected in (
            ("nodes", "85 %"),
            ("queues", "default"),
            ("gangs", "1 result\n"),
            ("jobs", "true\twaiting"),
        ):
            self.go(name)
            self.view(name, expected)
        self.confirm(f"Stop {number}")
        wait_until(lambda: "stopped" in troupe("job", "list").stdout)

    def an_array_is_one_row(self) -> None:
        array = json.loads(
            troupe(
                "job", "submit", "--json", "--name", "many", "--hold", "--array", "1-1200", "--", "true"
            ).stdout
        )["job"]
        number = json.loads(troupe("job", "submit", "--json", "--gpus", "1", "--", "sleep", "1000").stdout)[
            "job"
        ]
        self.go("overview")
        wait_until(
            lambda: (
                self.browser.execute_script(
                    "return document.querySelector('.rack .gpu:not(.free)')?.textContent"
                )
                == str(number)
            )
        )
        self.click('#groups a[href="#jobs"]')
        self.shows("many[*]\twaiting")
        self.view("arrays", "1200 jobs: 1200 waiting")
        self.click(f'td a[href="#jobs?array={array}"]')
        self.shows("many[1200]\twaiting")
        self.click('#views a[href="#gangs"]')
        self.shows("1 result\n")
        troupe("job", "stop", str(array), str(number))

    def a_job_has_a_page(self) -> None:
        script = r"printf '\033[31m<i>red</i>\033[0m alert\n'; echo line $((6 * 7)); exit 3"
        number = json.loads(
            troupe(
                "job", "submit", "--json", "--name", "<b>broken</b>", "--hold", "--", "sh", "-c", script
            ).stdout
        )["job"]
        self.go("jobs?q=broken")
        self.click(f'td a[href="#job?id={number}"]')
        self.shows(f"Job {number}: <b>broken</b>")
        self.confirm(f"Release {number}")
        self.shows("\texited\t3\t")
        self.view("job", "<i>red</i> alert\nline 42")
        self.browser.find_element("id", "job-search").send_keys("LINE 4")
        self.shows("1 of 2 lines")
        self.assertEqual(self.browser.find_element("css selector", "#job pre").text, "line 42")
        self.go("jobs?phase=failed")
        self.shows("<b>broken</b>\tfailed")
        self.assertTrue(self.browser.find_elements("css selector", "#list td.state.failed"))

    def failures_are_explained(self) -> None:
        self.start_watched("loop", "3")
        self.go("actors")
        self.shows("Reserved\tDetails")
        self.view("actors", "is in a restart loop")
        self.go("actors?q=loop")
        self.shows("1 result\n")
        self.go("actors?q=loop&sort=actor")
        wait_until(
            lambda: self.browser.execute_script("return document.querySelector('td a').href.includes('sort')")
        )
        self.browser.execute_script("document.querySelector('td button').focus()")
        self.start_watched("loop <i>too</i>")
        self.shows("<i>too</i>")
        self.assertEqual(self.browser.switch_to.active_element.text, "Kill")
        self.confirm("Kill")
        self.go("ends?q=Model+loop")
        self.shows("it was killed")
        self.view("events", "exited with status 7")

    def sweeps_have_their_curves(self) -> None:
        sweep = self.sweep(100_000)
        self.go("sweeps")
        self.view("sweeps", "accuracy 0.")
        self.click("td a")
        wait_until(lambda: self.browser.execute_script(SHOWS_BEST_TRIAL) == [True, True])
        self.view("trials", "Page 1 of" if SCREENSHOTS else "Learning curves: accuracy")
        self.go("sweeps")
        self.confirm("Stop")
        self.assertEqual(sweep.wait(TIMEOUT_SECONDS), 143)
        self.shows("interrupted")

    def deployments_have_their_requests(self) -> None:
        troupe("sweep", "best", "sweep", "--push", "digits", "--metadata", "data=handwritten")
        self.assertIn("handwritten", troupe("model", "show", "digits").stdout)
        address = serving.deploy("digits", "--port", "0") + "/infer"
        self.go("deployments")
        requests = 1500 if SCREENSHOTS else 17
        for done in range(requests):
            self.assertEqual(serving.fetch(address, IMAGE)[0], 200)
            time.sleep(0.01 * (1 - done / requests))
        self.view("deployments", f"\t{requests}\t0\thttp")
        wait_until(
            lambda: [chart["points"] > 0 for chart in self.browser.execute_script(CHARTS)] == [True, True]
        )

    def language_models_have_their_tokens(self) -> None:
        serving.push("echo", {"model.py": "def generate(model, request):\n    yield from 'abc'"})
        root = serving.deploy(serving.python_config("echo")).split("/v2/")[0]
        self.assertEqual(
            serving.fetch(root + "/v1/completions", {"model": "echo", "prompt": "two words", "stream": True})[
                0
            ],
            200,
        )
        self.go("language_models")
        self.shows("echo\t1\t1\t0\t0\t")
        self.shows(" ms\t")
        wait_until(
            lambda: [chart["points"] > 0 for chart in self.browser.execute_script(CHARTS)] == [True, True]
        )
        self.click("td a")
        self.shows("none\techo\t1\t2\t3\t")

    def trials_show_how_they_ended(self) -> None:
        Path("uneven.sh").write_text(UNEVEN_TRIAL)
        Path("uneven.yaml").write_text(
            "{command: [sh, uneven.sh], method: grid, metric: {name: loss}, parameters: {x: {min: 1, max: 8}}, troupe: {trial_time: 10s, wandb: false}}"
        )
        troupe("sweep", "run", "uneven.yaml", "--out", "uneven", status=None)
        self.go("sweeps?q=uneven")
        self.shows("Trials\tComplete\tStopped early\tTimed out\tFailed\tDiverged")
        self.shows("\t8\t6\t0\t1\t0\t1\tloss 0.4")
        self.click("td a")
        self.shows("Details\t\n4\tcomplete\t0.4")
        self.shows("2\ttimed out")
        self.shows("1\tdiverged")
        self.shows("1 outside the axis range")
        self.assertLess(self.browser.execute_script(CHARTS)[0]["max"], 2)

    def an_empty_cluster_explains_itself(self) -> None:
        self.view("empty-overview", "Nothing is running.")
        for name, expected in (
            ("trainings", "MFU"),
            ("workflows", "Workflow\tStep"),
            ("autoscaler", "does not autoscale"),
            ("node?name=x", "no node named x"),
            ("training?id=x", "not known"),
        ):
            self.go(name)
            self.view("empty-" + name.split("?")[0], expected)

    def the_overview_shows_the_job_of_each_gpu(self) -> None:
        for name in ("gpu-1a", "gpu-1b", "gpu-2a", "gpu-2b"):
            self.add_node(
                name, "--cpus", "8", "--gpus", "8", "--price", "20", "--label", f"rack={name[4]}", **WITH_GPUS
            )
        self.add_node(
            "gpu-3a",
            "--cpus",
            "8",
            "--gpus",
            "8",
            "--label",
            "rack=3",
            "--health-check",
            "echo ib0 is down; false",
            "--health-check-interval",
            "1s",
        )
        self.shows("gpu-3a is out of service")
        title = "pretrain" if SCREENSHOTS else "<i>pretrain</i>"
        submit = ("job", "submit", "--json", "--require-topology", "rack")
        number = json.loads(
            troupe(*submit, "--name", title, "--nodes", "2", "--gpus", "8", "--", "sleep", "1000").stdout
        )["job"]
        training = self.start(
            "health_probe", "train", "ranks=3 gpus=2 ms=5 steps=100000 dir=run every=100 peers=50 until_stop"
        )
        self.go("trainings")
        self.view("trainings", "run\trunning")
        self.click("td a")
        self.shows("Cost per epoch")
        self.shows("peer checkpoints")
        self.view("training", "\n500\t" if SCREENSHOTS else "Compute time per step")
        troupe(*submit, "--name", "evaluate", "--gpus", "4", "--", "sleep", "1000")
        troupe(*submit, "--name", "finetune", "--nodes", "2", "--gpus", "8", "--", "sleep", "1000")
        time.sleep(60 if SCREENSHOTS else 0)  # The charts get a point every 30 s.
        self.go("overview")
        self.shows("within one rack")
        self.view("overview", "26 of 42")
        racks = self.browser.execute_script(RACKS_OF_JOB, f"job {number} {title}")
        self.assertEqual((len(racks), len(set(racks))), (16, 1))
        self.click('a[href="#node?name=gpu-1a"]')
        self.view("node", "85 %")
        self.confirm("Drain gpu-1a")
        self.confirm("Return to service gpu-1a")
        Path("stop").touch()
        self.assertEqual(training.wait(TIMEOUT_SECONDS), 0)
        self.go("trainings")
        self.shows("run\tsucceeded")
        self.go("actors?phase=dead&q=train")
        self.shows("train::Rank\tdead")
        self.assertFalse(self.browser.find_elements("css selector", "#list td.state.failed"))

    def workflows_show_their_steps(self) -> None:
        Path("flow.yaml").write_text(
            "steps: {prepare: {command: 'true'}, fit: {command: exit 4, after: [prepare]}}"
        )
        troupe("workflow", "run", "flow.yaml", status=None)
        self.go("workflows")
        self.shows("flow.yaml\tprepare\tsucceeded")
        self.view("workflows", "flow.yaml\tfit\tfailed")

    def malformed_records_hide_no_others(self) -> None:
        good = {"name": "sound", "version": 1, "percent": 100, "history": [[1, 0.1, 0.2]]}
        records = {
            "good": good,
            "a-no-history": {},
            "b-bad-chart": good | {"history": [None, [1, 0.1, 0.2]]},
            "c-bad-cell": good | {"replicas": {"toString": 1}},
        }
        arguments = [
            word for key, record in records.items() for word in ("deployments", key, json.dumps(record))
        ]
        trial = {"state": "complete", "best": 1, "curve": [[1, 1]], "parameters": {"rate": 3}}
        arguments += [
            "sweeps",
            "odd",
            json.dumps({"metric": "loss", "trials": 2}),
            "trials odd",
            "1",
            json.dumps(trial),
            "trials odd",
            "2",
            "{}",
        ]
        program = self.start_watched("notes", *arguments)
        self.go("trials?sweep=odd")
        self.shows('Skipped 1 malformed status record. The first has the key "2".')
        self.shows("rate=3")
        for view in ("deployments", "deployments?sort=replicas", "deployments?q=sound"):
            self.go("nodes")
            wait_until(lambda: "malformed" not in self.text())
            self.go(view)
            self.shows("Skipped 3 malformed status records")
            self.shows("sound\t1\tunavailable\t100 %")
            self.shows("1 result\n")
        program.stdin.close()
        wait_until(lambda: "malformed" not in self.text() and "sound" not in self.text())

    def test_a_cluster_at_work(self) -> None:
        self.shows("1 node,")
        self.an_empty_cluster_explains_itself()
        self.go("nodes")
        self.add_node("gpus", "--cpus", "4", "--gpus", "2", "--label", "zone=a", **WITH_GPUS)
        self.shows("\tzone=a\t")
        self.jobs_are_followed_and_stopped()
        self.a_job_has_a_page()
        self.an_array_is_one_row()
        self.sweeps_have_their_curves()
        self.malformed_records_hide_no_others()
        self.deployments_have_their_requests()
        self.language_models_have_their_tokens()
        self.failures_are_explained()
        self.trials_show_how_they_ended()
        self.workflows_show_their_steps()
        self.the_overview_shows_the_job_of_each_gpu()
        self.assertEqual(
            [entry for entry in self.browser.get_log("browser") if entry["level"] == "SEVERE"], []
        )


if __name__ == "__main__":
    unittest.main()
