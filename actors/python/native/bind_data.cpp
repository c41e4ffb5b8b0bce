// Data pipelines. troupe.data describes a pipeline, and the engine of <troupe/records.h> runs it.
#include <fmt/core.h>
#include <nanobind/ndarray.h>
#include <nanobind/stl/optional.h>
#include <nanobind/stl/pair.h>
#include <nanobind/stl/string.h>
#include <nanobind/stl/vector.h>

#include "actors/data/read/record_json.h"
#include "actors/data/records/outputs.h"
#include "actors/data/records/record_run.h"
#include "actors/data/report/progress.h"
#include "actors/python/native/bindings.h"
#include "core/text/strings.h"
#include "runtime/worker/actor_variables.h"
#include "runtime/worker/interpreter.h"

namespace troupe::python {
namespace {

using data::Record;
using data::detail::RecordPipeline;

// The array keeps the bytes valid, also if a function holds on to its batch.
nb::object array_of(data::Buffer buffer) {
  auto* kept = new data::Buffer(std::move(buffer));
  nb::capsule owner(kept, [](void* held) noexcept { delete static_cast<data::Buffer*>(held); });
  return nb::cast(
      nb::ndarray<nb::numpy, const std::uint8_t>(kept->bytes.data(), {kept->bytes.size()}, owner));
}

data::Buffer buffer_of(nb::handle object) {
  auto held = std::make_shared<nb::object>(nb::borrow(object));
  Py_buffer view;
  if (PyObject_GetBuffer(object.ptr(), &view, PyBUF_SIMPLE) != 0) throw nb::python_error();
  std::string_view bytes(static_cast<const char*>(view.buf), static_cast<std::size_t>(view.len));
  PyBuffer_Release(&view);  // The object keeps the memory.
  return {bytes, release_with_gil(std::move(held))};
}

nb::object load_code(const data::PythonCode& code) {
  Attachments attachments;
  for (const ObjectRef<std::string>& object : code.attachments)
    attachments.push_back(Ref<Attachment>::adopt(object.handle().leave()));
  Reader reader(std::as_bytes(std::span(code.bytes)), &attachments);
  return to_python(Value::read(reader));
}

data::PythonParts run_operation(const std::string& request, std::span<const data::Buffer> parts,
                                const data::PythonCode* code) {
  WithGil gil;
  try {
    nb::list arrays;
    for (const data::Buffer& part : parts) arrays.append(array_of(part));
    nb::object load = code == nullptr ? nb::none() : nb::cpp_function([code] { return load_code(*code); });
    nb::handle answer = cached([] { return package_attribute("data._engine", "answer"); });
    auto [fields, buffers] = nb::cast<std::pair<std::string, nb::list>>(answer(request, arrays, load));
    data::PythonParts reply{Record::parse(fields)};
    for (nb::handle buffer : buffers) reply.parts.push_back(buffer_of(buffer));
    return reply;
  } catch (const nb::python_error& error) {
    if (!error.matches(PyExc_SystemExit) && !is_worker()) throw;  // Such as KeyboardInterrupt.
    throw_failure(Error(ErrorKind::invalid_argument, error.what()));
  }
}

// A block is (reference, rows, bytes, identity, digest). The reference is only for this module.
nb::tuple block_to_python(const data::StoredRows& block) {
  Value value{.tag = Value::Tag::stored, .parts = {{AnyObject(block.object.handle())}}};
  return nb::make_tuple(to_reference(std::make_shared<Outcome>(std::move(value))), block.rows, block.bytes,
                        block.identity, block.digest);
}

data::StoredRows block_from_python(nb::handle block) {
  const Part& part = nb::cast<const PyObjectRef&>(block[0]).outcome->value().parts.at(0);
  return {ObjectRef<std::string>(std::get<AnyObject>(part.what).handle()), nb::cast<std::uint64_t>(block[1]),
          nb::cast<std::uint64_t>(block[2]), nb::cast<std::uint64_t>(block[3]),
          nb::cast<std::string>(block[4])};
}

// A selection is a list of (block, first row, count).
nb::list selection_to_python(const data::Selection& rows) {
  std::vector<nb::tuple> blocks;
  for (const data::StoredRows& block : rows.blocks) blocks.push_back(block_to_python(block));
  nb::list ranges;
  for (const data::RowRange& range : rows.ranges)
    ranges.append(nb::make_tuple(blocks[range.block], range.begin, range.count));
  return ranges;
}

// Also chooses the libraries that the workers of the step have imported in advance.
data::PythonCode encode_code(nb::handle function, bool is_for_pool, Record& placement) {
  Survey survey;
  const Value value = to_value(function, 4 << 10);
  if (!is_for_pool) preload_for_functions(survey.libraries("for_functions"));
  if (std::string libraries = is_for_pool ? survey.libraries("for_actor") : ""; !libraries.empty())
    placement["variables"][kPreloadVariable] = libraries;
  Writer writer;
  value.write(writer);
  const Outcome::Id id = Outcome::next_id();
  data::PythonCode code{fmt::format("{:x}-{:x}", id.first, id.second),
                        {reinterpret_cast<const char*>(writer.bytes().data()), writer.size()}};
  for (const Ref<Attachment>& attachment : writer.has_attachments() ? *writer.attachments() : Attachments()) {
    if (attachment->kind() != Attachment::Kind::object)
      throw nb::type_error("a function of a dataset cannot refer to a tensor on a GPU");
    code.attachments.emplace_back(Ref<ObjectHandle>::share(static_cast<ObjectHandle*>(attachment.get())));
  }
  return code;
}

data::detail::Settings settings_of(const Record& json) {
  data::detail::Settings settings{.has_fields = true, .is_plain = false};
  auto read = [&](const char* key, auto& member) { member = json.value(key, member); };
  read("format", settings.format);
  read("encoding", settings.encoding);
  read("split", settings.split);
  read("config", settings.config);
  read("column_names", settings.column_names);
  read("columns", settings.needed_fields);
  read("extensions", settings.extensions);
  read("path_field", settings.path_field);
  read("has_partitions", settings.has_partitions);
  read("separator", settings.separator);
  read("min_blocks", settings.min_blocks);
  read("max_dropped_fraction", settings.max_dropped_fraction);
  read("max_bad_blocks", settings.max_bad_blocks);
  read("bad_records_path", settings.aside);
  settings.allows_failures = settings.max_dropped_fraction > 0;
  settings.is_strict = !settings.allows_failures;
  return settings;
}

// See troupe.data._engine.Description.
RecordPipeline pipeline_of(nb::handle description) {
  auto json = [](nb::handle text) { return data::parse_json(nb::cast<std::string>(text)); };
  const Record settings = json(description.attr("settings"));
  RecordPipeline pipeline{nb::cast<std::vector<std::string>>(description.attr("paths")),
                          settings_of(settings)};
  if (settings.contains("seed")) pipeline.file_seed = settings["seed"].get<std::uint64_t>();
  for (nb::handle input : description.attr("inputs")) pipeline.mixed.push_back(pipeline_of(input));
  if (pipeline.places.empty() && pipeline.mixed.empty()) pipeline.stored.emplace();
  for (nb::handle ranges : description.attr("blocks")) {
    data::Selection& rows = pipeline.stored->emplace_back();
    for (nb::handle range : ranges)
      rows.add(block_from_python(range[0]), nb::cast<std::uint64_t>(range[1]),
               nb::cast<std::uint64_t>(range[2]));
  }
  for (nb::handle given : description.attr("steps")) {
    const Record described = json(given[0]);
    data::detail::RecordStep step{described.at("kind"), described.at("name"),
                                  data::dump_json(described.at("settings"))};
    step.runs_on_pool = described.at("is_pool");
    Record placement = described.at("placement");
    if (!given[1].is_none())
      pipeline.code[pipeline.steps.size()] = encode_code(given[1], step.runs_on_pool, placement);
    step.placement = data::dump_json(placement);
    pipeline.steps.push_back(std::move(step));
  }
  return pipeline;
}

// The description outlives the run, which calls its `show` with the GIL.
RecordPipeline shown_pipeline_of(nb::handle description) {
  RecordPipeline pipeline = pipeline_of(description);
  pipeline.on_progress = [description, began = std::chrono::steady_clock::now()](const data::Report& report) {
    const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - began;
    WithGil gil;
    description.attr("show")(data::describe_progress(report, elapsed.count(), 0));
  };
  return pipeline;
}

std::string describe_history(const data::RunHistory& history) {
  const data::Report& report = history.report;
  Record described = {{"steps", Record::array()}, {"bad_rows", report.broken}, {"bytes", report.bytes}};
  for (std::size_t i = 0; i < report.steps.size(); ++i)
    described["steps"].push_back({report.steps[i].name, report.steps[i].input, report.steps[i].output,
                                  history.seconds[i], report.steps[i].notes});
  if (!report.examples.empty())
    described["example"] = fmt::format("{}:{}: {}", report.examples[0].file, report.examples[0].line,
                                       report.examples[0].problem);
  return text::dump_json(described);
}

// The failure of a user's function is raised as that of a remote function is.
template <class F>
auto run_engine(F engine) {
  try {
    return without_gil(engine);
  } catch (const InvalidArgument& failure) {
    if (failure.error().exception.empty()) throw;
    Error error = failure.error();
    error.kind = ErrorKind::actor_error;
    raise_error(error, Origin::python_function);
  }
}

class DataRun {
 public:
  explicit DataRun(nb::handle description) : description_(nb::borrow(description)), run_(nullptr) {
    RecordPipeline pipeline = shown_pipeline_of(description);
    run_.get() =
        run_engine([&] { return std::make_shared<data::RecordRun>(data::resolve(std::move(pipeline))); });
  }

  nb::object next() {
    std::optional<data::Block> block = run_engine([run = run_.get().get()] { return run->next(); });
    return block ? nb::object(selection_to_python(block->rows)) : nb::none();
  }
  std::string history() { return describe_history(run_.unchecked()->history()); }

 private:
  nb::object description_;
  InSession<std::shared_ptr<data::RecordRun>> run_;
};

std::string write_dataset(nb::handle description, const std::string& directory, const std::string& output) {
  const Record json = data::parse_json(output);
  data::OutputOptions options{
      json.at("format"),    json.at("extension"), json.at("mode"),           false,
      json.at("placement"), json.at("options"),   json.at("partition_cols"), json.at("resumes")};
  RecordPipeline pipeline = shown_pipeline_of(description);
  return describe_history(
      run_engine([&] { return data::write_pipeline(std::move(pipeline), directory, std::move(options)); }));
}

// `first_row` numbers the rows in messages.
nb::list store_table(const std::string& fields, nb::handle buffer, std::uint64_t first_row) {
  const data::PythonParts table{Record::parse(fields), {buffer_of(buffer)}};
  std::vector<data::RowTag> tags(data::rows_in_reply(table, 0));
  for (data::RowTag& tag : tags) tag.origin.line = first_row++;
  data::RowSet rows(false);
  rows.add_reply(table, 0, tags);
  data::Selection stored;
  without_gil([&] { rows.store(data::Plan{{.is_plain = false}}.block_bytes(), stored); });
  return selection_to_python(stored);
}

}  // namespace

void bind_data(nb::module_& module) {
  using enum data::detail::RecordStepKind;
  data::PythonWorker::use_own_interpreter(&run_operation);
  nb::class_<DataRun>(module, "DataRun")
      .def(nb::init<nb::handle>())
      .def("next", &DataRun::next)
      .def("history", &DataRun::history);
  module.def("write_dataset", &write_dataset);
  module.def("store_table", &store_table);
  module.def("open_block", [](nb::handle block) {
    const data::StoredRows stored = block_from_python(block);
    return array_of(without_gil([&] { return data::data_of_block(data::open_bytes(stored.object)); }));
  });
  module.def("output_entries", [](const std::string& directory) {
    return without_gil([&] { return data::open_output_directory(directory)->entries(); });
  });
  module.attr("data_constants") = data::dump_json({{"python", data::detail::RecordStepKind::python},
                                                   {"take", take},
                                                   {"sample", sample},
                                                   {"shuffle", shuffle},
                                                   {"sort", sort},
                                                   {"repartition", repartition},
                                                   {"text", data::Format::text},
                                                   {"json", data::Format::json_lines},
                                                   {"csv", data::Format::csv},
                                                   {"parquet", data::Format::parquet},
                                                   {"files", data::Format::media},
                                                   {"any", data::Format::by_name},
                                                   {"error", data::OutputMode::create},
                                                   {"overwrite", data::OutputMode::replace_all},
                                                   {"append", data::OutputMode::append}});
}

}  // namespace troupe::python
