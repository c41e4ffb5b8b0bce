"""What the tests of workflows share."""

import json

from support.job_cluster import SharedClusterCase


def write_workflow(cluster, steps, **top):
    """Each command first appends the name of its step to the file `starts`, followed by its item if it has one."""

    def logged(name, step):
        item = "@$item" if "foreach" in step or "matrix" in step else ""
        return (
            step | {"command": f'echo "{name}{item}" >> starts; {step["command"]}'}
            if "command" in step
            else step
        )

    (cluster.work / "w.yaml").write_text(
        json.dumps({"steps": {name: logged(name, step) for name, step in steps.items()}, **top}, indent=1)
    )


class WorkflowCase(SharedClusterCase):
    def path(self, name):
        return self.cluster.work / name

    def write(self, name, text, mode=0o644):
        self.path(name).parent.mkdir(parents=True, exist_ok=True)
        self.path(name).write_text(text)
        self.path(name).chmod(mode)

    def define(self, steps, **top):
        write_workflow(self.cluster, steps, **top)

    def assert_runs(self, *names, status=0, command="run", options=(), **variables):
        self.write("starts", "")
        text = self.cluster.text("workflow", command, "w.yaml", *options, status=status, **variables)
        self.assertCountEqual(self.cluster.lines("starts"), names, text)
        return text

    def states(self, *options):
        return {
            step["step"]: step["state"]
            for step in self.cluster.records("workflow", "status", "w.yaml", *options)
        }

    def saved(self):
        """Returns the contents of the files among the saved versions of outputs."""
        return sorted(
            path.read_text().strip()
            for path in self.path(".troupe-workflow/w.yaml/previous").rglob("*")
            if path.is_file()
        )
