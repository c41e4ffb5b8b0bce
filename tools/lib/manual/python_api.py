"""Writes the Python reference: a page for each public module, with the signatures and docstrings of its names."""

import ast
import copy
import re
from collections.abc import Iterator

from manual import TOP, ManualError
from manual.api import comment_as_markdown, prose
from manual.markdown import code_block, escape
from manual.python_source import FUNCTIONS, Definition, Function, Module, Package, assignments, names_of

MAX_SIGNATURE_WIDTH = 100
# Modules that get no page, because their package exports all of their public names, or because they have none.
SKIPPED_MODULES = {
    "troupe.data.context", "troupe.data.dataset", "troupe.data.grouped_data", "troupe.ray.startup.sitecustomize", "troupe.serve.batching",
    "troupe.serve.multiplex", "troupe.train.huggingface", "troupe.tune.integration",
}  # fmt: skip
# Classes that are not exported, but whose instances the functions of a module return.
RETURNED_CLASSES = {
    "troupe": ["troupe._actors.ActorMethod"],
    "troupe.ray": ["troupe.ray._init.RayContext"],
    "troupe.tune": ["troupe.tune._analysis.Trial"],
    "troupe.serve": ["troupe.serve._api.ServeStatus", "troupe.serve._api.ApplicationStatusOverview", "troupe.serve._api.DeploymentStatusOverview",
                     "troupe.serve._context.ReplicaContext"],
    "troupe.train.torch": ["troupe.train.torch.PreparedLoader"],
}  # fmt: skip
# Names without an underscore that are not for users, such as those that only other modules of the package use.
OMITTED_NAMES = {
    "troupe.data.aggregate": "merge_partials reduce_block",
    "troupe.data.expressions": "parse",
    "troupe.data.iterator": "EPOCH_TIMEOUT_SECONDS QUIET_WAIT_SECONDS ROWS_AT_ONCE T split_streams",
    "troupe.multiprocessing": "TimeoutError",
    "troupe.ray": "ActorID JobID NodeID PlacementGroupID",
    "_BuiltIn": "kernel", "Sum": "kernel", "Min": "kernel", "Max": "kernel",
    "Application": "flattened troupe_members troupe_replica",
    "AutoscalingConfig": "to_member",
    "Backend": "abort_everything apply_async configure default_n_jobs effective_n_jobs retrieve_result_callback submit supports_retrieve_callback "
               "supports_timeout terminate",
    "CheckpointConfig": "kept",
    "Deployment": "to_member",
    "Environment": "global_rank set_global_rank set_world_size teardown world_size",
    "Expr": "evaluate is_not_null is_null operands operation",
    "HTTPOptions": "to_arguments",
    "_OnOwnDevice": "distributed_sampler_kwargs root_device",
    "ReplicaContext": "ingress link",
    "ReportCallback": "on_epoch_end on_save on_step_end on_train_begin on_train_epoch_end",
    "ResultGrid": "objective",
    "TrainContext": "collective_timeout finish_upload on_any_rank report",
    "TrialScheduler": "settings", "AsyncHyperBandScheduler": "settings", "HyperBandScheduler": "settings", "MedianStoppingRule": "settings",
    "PopulationBasedTraining": "settings",
    "TuneContext": "add_final_checkpoint close report submit",
}  # fmt: skip
# Classes whose instances come from Troupe, so that users never call the constructor.
WITHOUT_CONSTRUCTOR = {
    "ActorClass", "ActorHandle", "ActorMethod", "Dataset", "Deployment", "DeploymentHandle", "DeploymentResponse", "DeploymentResponseGenerator", "Group",
    "GroupedData", "ModelHandle", "ObjectRefGenerator", "PreparedLoader", "RemoteFunction", "ResultGrid", "TrainContext", "Trial",
    "TuneContext",
}  # fmt: skip


def is_omitted(owner: str, name: str) -> bool:
    return name in OMITTED_NAMES.get(owner, "").split()


def page_path(module: str) -> str:
    return f"docs/reference/python/{module}.md"


def source_of(node: ast.AST) -> str:
    return re.sub(
        r"\b(_[a-z]+(\.[a-z]+)*\.(?=[A-Z])|builtins\.)", "", ast.unparse(node)
    )  # Users do not know the private modules.


def parameters_of(function: Function, is_method: bool) -> list[str]:
    def described(parameter: ast.arg, default: ast.expr | None = None) -> str:
        return source_of(parameter) + (
            f"{' = ' if parameter.annotation else '='}{source_of(default)}" if default else ""
        )

    given = function.args
    positional = given.posonlyargs + given.args
    defaults = [*[None] * (len(positional) - len(given.defaults)), *given.defaults]
    texts = [described(*pair) for pair in zip(positional, defaults, strict=True)]
    if len(given.posonlyargs) > is_method:
        texts.insert(len(given.posonlyargs), "/")
    if given.vararg or given.kwonlyargs:
        texts.append(f"*{described(given.vararg) if given.vararg else ''}")
    texts += [described(*pair) for pair in zip(given.kwonlyargs, given.kw_defaults, strict=True)]
    texts += [f"**{described(given.kwarg)}"] if given.kwarg else []
    return texts[is_method:]


def call_form(head: str, parameters: list[str], tail: str = "") -> str:
    line = f"{head}({', '.join(parameters)}){tail}"
    return (
        line
        if len(line) <= MAX_SIGNATURE_WIDTH
        else "\n".join([f"{head}(", *(f"    {one}," for one in parameters), f"){tail}"])
    )


def decorators_of(node: Function | ast.ClassDef) -> set[str]:
    return {
        ast.unparse(one.func if isinstance(one, ast.Call) else one).rpartition(".")[2]
        for one in node.decorator_list
    }


def signature(function: Function, name: str, is_member: bool = False) -> str:
    decorators, result = decorators_of(function), source_of(function.returns) if function.returns else "Any"
    if decorators & {"property", "cached_property"}:
        return f"{name}: {result}"
    head = "".join(
        f"@{one}\n" for one in sorted(decorators & {"classmethod", "staticmethod", "contextmanager"})
    )
    keyword = "async def" if isinstance(function, ast.AsyncFunctionDef) else "def"
    return head + call_form(
        f"{keyword} {name}",
        parameters_of(function, is_member and "staticmethod" not in decorators),
        f" -> {result}",
    )


def variable(definition: Definition) -> str:
    node = copy.copy(definition.node)
    if (
        isinstance(node, ast.AnnAssign)
        and isinstance(node.value, ast.Call)
        and ast.unparse(node.value.func).endswith("field")
    ):
        settings = {keyword.arg: keyword.value for keyword in node.value.keywords}
        node.value = (
            ast.Call(settings["default_factory"], [], [])
            if "default_factory" in settings
            else settings.get("default")
        )
    comment = definition.module.comment_after(definition.node)
    return source_of(node) + (f"  # {comment}" if comment else "")


def docstring_of(node: Function | ast.ClassDef | ast.Module) -> str:
    """Unlike ast.get_docstring(), it keeps the indentation of an example that is all that follows the first line."""
    text = ast.get_docstring(node, clean=False)
    return re.sub(rf"\n {{0,{node.body[0].col_offset}}}", "\n", text).strip() if text else ""


def summary_of(module: Module) -> str:
    text = re.sub(r"\AUsage: .*\s+", "", docstring_of(module.tree))
    return prose(" ".join(re.split(r"(?<=\.)\s", text)[0].split()))


class Reference:
    """A definition is described once, under the first module that exports it. `undocumented` gets the names without a docstring."""

    def __init__(self, package: Package) -> None:
        self._package = package
        self.undocumented: list[str] = []
        self._exports = {
            module: dict(self._names_in(module))
            for module in sorted(set(package.public_modules()) - SKIPPED_MODULES)
        }
        self._homes: dict[ast.stmt, tuple[str, str]] = {}
        found = [
            (module, name, one.node)
            for module, names in self._exports.items()
            for name, one in names.items()
            if isinstance(one, Definition)
        ]
        for module, name, node in sorted(
            found, key=lambda item: (item[0].count("."), item[1] not in names_of(item[2]))
        ):
            self._homes.setdefault(node, (module, name))

    def _names_in(self, module: str) -> Iterator[tuple[str, Definition | Module]]:
        exported = [
            f"{module}.{name}"
            for name in self._package.exported_names(self._package.module(module))
            if not is_omitted(module, name)
        ]
        for owner, _, name in (one.rpartition(".") for one in exported + RETURNED_CLASSES.get(module, [])):
            yield name, self._package.find(owner, name)

    def _docstring(self, node: Function | ast.ClassDef | ast.Module, name: str) -> str:
        if not (text := docstring_of(node)):
            self.undocumented.append(name)
        return comment_as_markdown(text, "python")

    def _link(self, node: ast.stmt) -> str:
        module, name = self._homes[node]
        return f"[`{module}.{name}`](/{page_path(module)}#{self._anchor(module, name)})"

    def _in_order(self, module: str) -> list[str]:
        """Functions come before classes."""
        return sorted(
            (name for name, one in self._exports[module].items() if isinstance(one, Definition)),
            key=lambda name: (name[0].isupper(), name),
        )

    def _anchor(self, module: str, name: str) -> str:
        """MkDocs numbers the headings that differ only in case, such as `deployment` and `Deployment`."""
        index = [one for one in self._in_order(module) if one.lower() == name.lower()].index(name)
        return name.lower() + (f"_{index}" if index else "")

    def _members(self, definition: Definition) -> dict[str, Definition]:
        """A class shows the members of the bases that the reference lacks."""
        assert isinstance(definition.node, ast.ClassDef)
        members = {
            name: one
            for base in self._package.bases(definition)
            if base.node not in self._homes
            for name, one in self._members(base).items()
        }
        for node in definition.node.body:
            if not (isinstance(node, ast.FunctionDef) and "setter" in decorators_of(node)):
                members |= {
                    name: Definition(definition.module, node)
                    for name in names_of(node)
                    if not is_omitted(definition.node.name, name)
                }
        return members

    def _inherited_names(self, definition: Definition) -> set[str]:
        return {
            name
            for base in self._package.bases(definition)
            for name in (*self._members(base), *self._inherited_names(base))
        }

    def _class(self, definition: Definition, module: str, name: str) -> Iterator[str]:
        node, members = definition.node, self._members(definition)
        assert isinstance(node, ast.ClassDef)
        public = {key: one for key, one in members.items() if not key.startswith("_")}
        constructor = (
            members["__init__"].node if "__init__" in members and name not in WITHOUT_CONSTRUCTOR else None
        )
        head = (
            call_form(f"class {name}", parameters_of(constructor, True))
            if isinstance(constructor, ast.FunctionDef)
            else f"class {name}"
        )
        fields = dict.fromkeys(
            f"    {variable(one)}" for one in public.values() if any(assignments(one.node))
        )
        yield code_block(
            ("@dataclass\n" if "dataclass" in decorators_of(node) else "")
            + "\n".join([head + ":" * bool(fields), *fields]),
            "python",
        )
        yield self._docstring(node, f"{module}.{name}")
        bases = [
            (self._package.evaluate(definition.module, one), source_of(one))
            for one in node.bases
            if not source_of(one).startswith("Generic[")
        ]
        if named := [
            self._link(base.node) if isinstance(base, Definition) else f"`{text}`"
            for base, text in bases
            if not isinstance(base, Definition) or base.node in self._homes
        ]:
            yield f"It derives from {' and '.join(named)}."
        inherited = self._inherited_names(definition)
        for key, member in public.items():
            is_silent_override = (
                key in inherited
                and member.node in node.body
                and isinstance(member.node, FUNCTIONS)
                and not docstring_of(member.node)
            )
            if isinstance(member.node, FUNCTIONS) and not is_silent_override:
                yield f"### {escape(name)}.{escape(key)}"
                yield code_block(signature(member.node, key, True), "python")
                yield self._docstring(member.node, f"{module}.{name}.{key}")

    def _section(self, module: str, name: str) -> Iterator[str]:
        definition = self._exports[module][name]
        assert isinstance(definition, Definition)
        yield f"## {escape(name)}"
        if any(assignments(definition.node)):
            yield code_block(variable(definition), "python")
        elif self._homes[definition.node] != (module, name):
            yield f"This is the same as {self._link(definition.node)}."
        elif isinstance(definition.node, FUNCTIONS):
            yield code_block(signature(definition.node, name), "python")
            yield self._docstring(definition.node, f"{module}.{name}")
        else:
            yield from self._class(definition, module, name)

    def _page(self, module: str) -> str:
        blocks = [f"# {escape(module)}", self._docstring(self._package.module(module).tree, module)]
        below = [
            one
            for one in self._exports
            if one.startswith(f"{module}.") and (module != "troupe" or one.count(".") == 1)
        ]
        if below:
            blocks.append(f"Modules: {', '.join(f'[`{one}`](/{page_path(one)})' for one in below)}.")
        blocks += [block for name in self._in_order(module) for block in self._section(module, name)]
        return "\n\n".join(filter(None, blocks)) + "\n"

    def pages(self) -> dict[str, str]:
        """Returns the page of each module by its name. A link that starts with / is relative to the repository."""
        return {module: self._page(module) for module in self._exports}

    def index(self) -> str:
        """Returns a table of the modules, with the first sentence of each docstring."""
        rows = (
            f"| [`{module}`](/{page_path(module)}) | {summary_of(self._package.module(module))} |"
            for module in self._exports
        )
        return "\n".join(["| Module | Description |", "|---|---|", *rows]) + "\n"


def reference() -> tuple[str, dict[str, str]]:
    """Returns the index and the pages. Raises ManualError if a public name has no docstring."""
    written = Reference(Package(TOP / "actors/python"))
    pages = written.pages()
    if written.undocumented:
        raise ManualError(
            f"these public Python names need a docstring, or an entry in OMITTED_NAMES of python_api.py: {', '.join(written.undocumented)}"
        )
    return written.index(), pages
