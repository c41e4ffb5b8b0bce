#include "actors/data/steps/table_steps.h"

#include <algorithm>
#include <array>
#include <numeric>
#include <set>

#include "actors/data/blocks/arrow_layout.h"
#include "actors/data/read/record_json.h"
#include "actors/data/steps/fields.h"
#include "actors/data/steps/sort_key.h"
#include "actors/support/checked.h"

namespace troupe::data {
namespace {

RowSet result_of(const PythonParts& reply, const RowSet& input) {
  RowSet rows(input.is_plain());
  rows.add_reply(reply, 0, input.tags());
  return rows;
}

UsedFields fields_of_sort(const Record& settings) {
  return {settings.at("fields").get<std::set<std::string>>()};
}

std::optional<RowSet> arrange_columns(detail::RecordStepKind kind, const Record& settings,
                                      const RowSet& rows) {
  using enum detail::RecordStepKind;
  const std::vector<std::string> columns = rows.columns();
  const auto named = settings.value("fields", std::vector{settings.value("field", "")});
  auto has = [](const auto& names, const std::string& name) { return std::ranges::count(names, name) > 0; };
  const std::string new_name = settings.value("to", "");
  if (!std::ranges::all_of(named, [&](const std::string& name) { return has(columns, name); }) ||
      (kind == rename && has(columns, new_name)))
    return std::nullopt;
  std::vector<std::array<std::string, 2>> names;
  for (const std::string& name : kind == select ? named : columns)
    if ((kind == select || !has(named, name)) && std::ranges::count(names, std::array{name, name}) == 0)
      names.push_back({name, name});
  if (kind == rename) names.push_back({new_name, named[0]});
  PythonParts reply = rows.ask_python("arrange_columns", {{"names", names}, {"required", named}});
  return reply.parts.empty() ? std::nullopt : std::optional(result_of(reply, rows));
}

// Booleans, 64-bit numbers and strings compare as their JSON does.
bool has_simple_type(const RowSet& table, const std::string& name) {
  const ArrowBatch batch = table.arrow_batch();
  return std::any_of(
      batch.schema.children, batch.schema.children + batch.schema.n_children, [&](const ArrowSchema* column) {
        return column->name == name && std::string_view("blguU").find(column->format) != std::string::npos;
      });
}

std::optional<RowSet> apply_condition(const Record& condition, const RowSet& rows) {
  const auto& field = condition.at("field").get_ref<const std::string&>();
  if (has_simple_type(rows, field)) return std::nullopt;
  PythonParts reply = rows.ask_python(
      "satisfy", {{"condition", condition}, {"columns", rows.columns_with(UsedFields{{field}})}});
  if (reply.parts.empty()) return std::nullopt;
  std::vector<std::size_t> kept;
  for (std::size_t i = 0; i < rows.size(); ++i)
    if (reply.parts[0].bytes.at(i) != 0) kept.push_back(i);
  return rows.pick(kept);
}

}  // namespace

std::optional<RowSet> apply_to_columns(const detail::RecordStep& step, const RowSet& rows) {
  using enum detail::RecordStepKind;
  if (step.kind == condition) return apply_condition(parse_json(step.settings), rows);
  if (step.kind != select && step.kind != drop && step.kind != rename) return std::nullopt;
  return arrange_columns(step.kind, parse_json(step.settings), rows);
}

RowSet merge_records(const detail::RecordStep& step, const RowSet& rows,
                     const std::optional<UsedFields>& fields, const NumberedRecords& items,
                     StepResult result) {
  using enum detail::RecordStepKind;
  std::vector<std::size_t> sources;
  std::string lines;
  for (const NumberedRecord& item : items) {
    try {
      (lines += dump_json(item.record)) += '\n';
      sources.push_back(item.row);
    } catch (const MalformedRecord& error) {
      result.reject(item, error.what());
    }
  }
  RowSet input = rows.pick(sources);
  if (sources.empty()) return input;
  // A cast forgets the type of its field, and no column has an empty name.
  const Record settings = parse_json(step.settings);
  Record origins = Record::object();
  if (step.kind == cast || step.kind == rename)
    origins[settings.value("to", settings.value("field", ""))] =
        step.kind == cast ? Record("") : settings.at("field");
  Record request = {{"seen", rows.columns_with(fields)},
                    {"sources", origins},
                    {"keeps_others", fields.has_value() && step.kind != select}};
  return result_of(input.ask_python("merge", std::move(request), {Buffer::of(std::move(lines))}), input);
}

RowSet add_columns(const RowSet& rows, const ArrowBatch& columns) {
  if (columns.schema.release == nullptr || columns.array.release == nullptr ||
      std::string_view(columns.schema.format) != "+s" ||
      columns.array.length != static_cast<std::int64_t>(rows.size()))
    throw_invalid("map_batches: the function must return a record batch with {} rows, got {} rows",
                  rows.size(), columns.array.length);
  std::string block;
  Record request = {{"layout", copy_to_block(columns.schema, columns.array, block)}};
  return result_of(rows.ask_python("add_columns", std::move(request), {Buffer::of(std::move(block))}), rows);
}

std::vector<std::size_t> sorted_order(const RowSet& rows, const Record& settings) {
  std::vector<std::size_t> order(rows.size());
  if (!rows.is_plain() || rows.has_tables()) {
    Record request = settings;
    request.update(
        {{"columns", rows.columns_with(fields_of_sort(settings))}, {"all_columns", rows.columns()}});
    if (PythonParts reply = rows.ask_python("order", std::move(request)); !reply.parts.empty()) {
      std::ranges::copy(reply.parts[0].bytes, reinterpret_cast<char*>(order.data()));
      return order;
    }
  }
  std::vector<std::string> keys;
  keys.reserve(rows.size());
  constexpr std::size_t kParsedAtOnce = 4096;
  for (std::size_t begin = 0; begin < rows.size(); begin += kParsedAtOnce)
    for (const Record& record :
         rows.slice(begin, std::min(kParsedAtOnce, rows.size() - begin)).records(fields_of_sort(settings)))
      keys.push_back(sort_key_of(record, settings));
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::ranges::stable_sort(order, {}, [&](std::size_t row) -> const std::string& { return keys[row]; });
  return order;
}

RowSet sort_keys_of(const RowSet& rows, const Record& settings) {
  if (!rows.is_plain() || rows.has_tables()) {
    const std::vector<std::string> columns = rows.columns_with(fields_of_sort(settings));
    return rows.compact({rows.size()}, false, &columns).front();
  }
  std::string lines;
  StepReport ignored;
  for (const Record& record : rows.records())
    (lines += dump_json(select_fields(record, settings.at("fields"), ignored))) += '\n';
  RowSet keys(true);
  keys.add_lines(Buffer::of(std::move(lines)), rows.tags());
  return keys;
}

}  // namespace troupe::data
