"""The operations that C++ can request. actors/data/bridge/python_worker.h describes the protocol."""

import traceback
from collections.abc import Callable

from . import (
    blocks,
    fingerprint,
    hub_datasets,
    model_files,
    model_tokenizer,
    table_reader,
    table_steps,
    table_writer,
    tokenizer_file,
    user_steps,
)
from .messages import InputError, MissingPackageError, Operation, Parts, PartsReply, Request, printable

WITH_PAYLOAD: dict[str, Operation] = {
    "fingerprint": fingerprint.fingerprint,
    "describe_model": model_tokenizer.describe,
    "render": model_tokenizer.render,
    "tokenize": model_tokenizer.tokenize,
    "decode_model": model_tokenizer.decode,
    "download_model": model_files.download,
    "find_token": model_files.find_token,
    "save_tokenizer": model_files.save_tokenizer,
    "list_hub_dataset": hub_datasets.list_files,
    "download_hub_dataset": hub_datasets.download,
    "describe_environment": model_files.describe_environment,
    "use_tokenizer_file": tokenizer_file.use,
}
WITH_PARTS: dict[str, Callable[[Request, Parts], PartsReply]] = {
    "list_units": table_reader.list_units,
    "read_table": table_reader.read_table,
    "read_files": table_reader.read_files,
    "gather": blocks.gather,
    "to_lines": table_steps.to_lines,
    "merge": table_steps.merge,
    "add_columns": table_steps.add_columns,
    "arrange_columns": table_steps.arrange_columns,
    "satisfy": table_steps.satisfy,
    "order": table_steps.order,
    "run_step": user_steps.run_step,
    "write_table": table_writer.write_table,
    "unify_shards": table_writer.unify_shards,
}


def answer(request: Request, parts: Parts) -> PartsReply:
    try:
        if request["operation"] in WITH_PARTS:
            return WITH_PARTS[request["operation"]](request, parts)
        fields, payload = WITH_PAYLOAD[request["operation"]](request, bytes(next(parts)))
        return fields, [payload]
    except MissingPackageError as error:
        return {"error": printable(str(error)), "is_missing": True}, []
    except InputError as error:
        return {"error": printable(str(error))}, []
    except Exception:
        return {"error": printable(traceback.format_exc().strip())}, []
