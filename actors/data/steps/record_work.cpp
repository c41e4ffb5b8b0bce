#include "actors/data/steps/record_work.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "actors/data/curate/deduplicator.h"
#include "actors/data/read/record_json.h"
#include "actors/data/steps/contamination.h"
#include "actors/data/steps/conversations.h"
#include "actors/data/steps/fields.h"
#include "actors/data/steps/sort_key.h"
#include "actors/data/steps/tokenize_work.h"
#include "actors/data/text/utf8.h"
#include "core/text/strings.h"

namespace troupe::data {
namespace {

using detail::RecordStepKind;

UsedFields fields_used_by_tokenize(const Record& settings) {
  UsedFields used;
  used.needed = settings.at("keep").get<std::set<std::string>>();
  for (const Record& field : settings.at("fields")) used.needed.insert(field.get<std::string>());
  if (settings.at("fields").empty()) {
    used.optional = {"messages", "prompt", "completion", "text"};
    used.optional.insert(kConversationFields.begin(), kConversationFields.end());
  }
  if (!settings.at("fields").contains("text")) used.optional.insert({"tools", "chat_template_kwargs"});
  return used;
}

// In a pipeline of texts, each record is the text of one column.
Record parse_raw_record(RawRecord& raw, const Layout& layout) {
  if (!raw.problem.empty()) throw MalformedRecord(raw.problem);
  if (!is_utf8(raw.text)) throw MalformedRecord(describe_invalid_utf8(raw.text));
  if (layout.format == Format::text || !layout.has_fields) {
    if (raw.text.find('\0') != std::string::npos) throw MalformedRecord("the record contains a NUL byte");
    return {{layout.column, std::move(raw.text)}};
  }
  Record record = parse_json(raw.text);
  if (!record.is_object()) throw MalformedRecord("the line is not a JSON object");
  return record;
}

NumberedRecords apply_function(const detail::RecordFunction& function, bool is_from_user,
                               NumberedRecords& items, StepResult result) {
  NumberedRecords kept;
  std::vector<Record> results;
  for (NumberedRecord& item : items) {
    results.clear();
    std::optional<std::string> problem = failure_of_call([&] {
      function({&item.record, 1}, results);
      if (!std::ranges::all_of(results, &Record::is_object))
        throw MalformedRecord("the function must give a JSON object for each record");
    });
    if (problem) {
      if (is_from_user && !result.block.failure) result.block.failure = {item.origin, *problem};
      result.reject(item, *problem);
      continue;
    }
    if (results.empty()) ++result.block.filtered;
    for (Record& made : results) kept.push_back({std::move(made), item.origin, item.row});
  }
  return kept;
}

// Equal objects must have equal digests, regardless of the order of their fields.
Record with_sorted_fields(Record value) {
  if (value.is_structured())
    for (Record& item : value) item = with_sorted_fields(std::move(item));
  if (!value.is_object()) return value;
  std::map<std::string, Record> sorted;
  for (auto field = value.begin(); field != value.end(); ++field) sorted[field.key()] = std::move(*field);
  auto& fields = value.get_ref<Record::object_t&>();
  fields.clear();
  for (auto& [name, item] : sorted) fields.emplace_back(name, std::move(item));
  return value;
}

void add_digests(const Record& settings, const Record& record, StepResult result) {
  Block& block = result.block;
  const auto& field = settings.at("field").get_ref<const std::string&>();
  bool is_null = !field.empty() && field_of(record, field).is_null();
  if (is_null) ++result.report().notes[null_field_note(field)];
  if (is_null &&
      !settings.contains("seed")) {  // The deduplicator takes zeros for a record that is not a duplicate.
    block.digests.resize(block.digests.size() + digests_of(deduplication_rule(settings)));
  } else if (settings.contains("bands")) {
    add_sketch(passage_of_field(record, field).whole, deduplication_rule(settings), block.digests);
  } else {
    std::string json =
        dump_json(with_sorted_fields(field.empty() || is_null ? record : field_of(record, field)));
    auto hash = XXH3_128bits_withSeed(json.data(), json.size(), settings.value("seed", std::uint64_t{0}));
    block.digests.push_back({hash.low64, hash.high64});
  }
}

void check_sort_key(const Record& settings, const Record& record, StepResult result) {
  (void)sort_key_of(record, settings);
  for (const std::string path : settings.at("fields")) {
    const Record* value = find_field(record, path);
    if (value == nullptr || value->is_null())
      ++result.report().notes[value == nullptr ? missing_field_note(path) : null_field_note(path)];
  }
}

template <class Use>
void remove_malformed(NumberedRecords& items, StepResult result, Use use) {
  std::erase_if(items, [&](const NumberedRecord& item) {
    try {
      use(item.record);
      return false;
    } catch (const MalformedRecord& error) {
      result.reject(item, error.what());
      return true;
    }
  });
}

detail::RecordFunction bind_decontaminate(const Record& settings,
                                          const ObjectRef<std::vector<ReferenceGram>>& reference) {
  return [options = decontaminate_options_of(settings), grams = reference.get()](
             std::span<Record> records, std::vector<Record>& results) {
    for (Record& record : records)
      if (!is_contaminated(record, options, *grams)) results.push_back(std::move(record));
  };
}

}  // namespace

void StepResult::reject(Origin origin, std::string problem, std::string text) const {
  block.broken.push_back({origin, std::move(problem), std::move(text), index});
  ++report().notes[kMalformedNote];
}

void StepResult::reject(const NumberedRecord& item, std::string problem) const {
  reject(item.origin, std::move(problem), text::dump_json(item.record));
}

std::optional<UsedFields> fields_used_from(const detail::RecordStep& step, std::optional<UsedFields> later) {
  Record settings = parse_json(step.settings);
  if (step.kind == RecordStepKind::tokenize) return fields_used_by_tokenize(settings);
  if (step.kind == RecordStepKind::select)
    return UsedFields{settings.at("fields").get<std::set<std::string>>(), {}};
  if (!later || runs_in_driver(step)) return later;
  if (step.kind == RecordStepKind::drop || step.kind == RecordStepKind::sort) {
    for (const Record& field : settings.at("fields")) later->needed.insert(field.get<std::string>());
    return later;
  }
  std::string field = settings.value("field", "");
  if (field.empty()) return std::nullopt;
  if (std::string to = settings.value("to", ""); !to.empty()) {
    later->needed.erase(to);
    later->optional.insert(to);
  }
  later->needed.insert(field);
  return later;
}

std::optional<std::string> failure_of_call(const std::function<void()>& call) {
  try {
    call();
    return std::nullopt;
  } catch (const std::exception& error) {
    return error.what();
  } catch (...) {
    return "a pipeline function threw an exception that is not a std::exception";
  }
}

NumberedRecords parse_records(std::string_view text, const Layout& layout, Origin first, StepResult result) {
  NumberedRecords items;
  each_record(text, layout, [&](RawRecord&& raw) {
    const Origin origin{first.piece, first.line + raw.line};
    ++result.block.records;
    if (raw.is_short) ++result.report().notes["with fewer cells than the header"];
    try {
      items.push_back({parse_raw_record(raw, layout), origin});
    } catch (const MalformedRecord& error) {
      result.reject(origin, error.what(), std::move(raw.text));
    }
  });
  if (layout.partition.empty()) return items;
  const Record partition = parse_json(layout.partition);
  for (NumberedRecord& item : items)
    for (auto field = partition.begin(); field != partition.end(); ++field)
      item.record.emplace(field.key(), Record(*field));
  return items;
}

NumberedRecords read_records_of(const RowSet& rows, const std::optional<UsedFields>& fields,
                                bool is_for_templates) {
  NumberedRecords items;
  items.reserve(rows.size());
  for (Record& record : rows.records(fields, is_for_templates))
    items.push_back({std::move(record), rows.tag(items.size()).origin, items.size()});
  return items;
}

RowSet write_lines(NumberedRecords& items, bool is_plain, StepResult result) {
  std::string lines, line;
  remove_malformed(items, result, [&](const Record& record) {
    line.clear();
    append_json(record, line);
    (lines += line) += '\n';
  });
  std::vector<RowTag> tags;
  tags.reserve(items.size());
  for (NumberedRecord& item : items) {
    item.row = tags.size();
    tags.push_back({item.origin});
  }
  RowSet rows(is_plain);
  rows.add_lines(Buffer::of(std::move(lines)), tags);
  return rows;
}

detail::Step deduplication_rule(const Record& settings) {
  if (!settings.contains("bands")) return {detail::StepKind::deduplicate};
  return {detail::StepKind::near, 0, settings.at("bands"), settings.at("rows"), settings.at("words"),
          settings.at("equal")};
}

NumberedRecords apply_to_records(const Plan& plan, const PlannedStep& planned, NumberedRecords items,
                                 StepResult result) {
  const detail::RecordStep& step = planned.step;
  const Record settings = parse_json(step.settings);
  if (step.kind == RecordStepKind::function)
    return apply_function(detail::bind_record_function(step).on_records, true, items, result);
  if (step.kind == RecordStepKind::decontaminate)
    return apply_function(bind_decontaminate(settings, planned.reference), false, items, result);
  if (step.kind == RecordStepKind::tokenize) {
    tokenize_records(settings, plan.tokenizer, items, result);
    return items;
  }
  if (!needs_keys_in_driver(step))
    return apply_function(bind_field_step(step, result.report()), false, items, result);
  auto* use = step.kind == RecordStepKind::sort ? check_sort_key : add_digests;
  remove_malformed(items, result, [&](const Record& record) { use(settings, record, result); });
  return items;
}

}  // namespace troupe::data
