#include "actors/sweep/state/record.h"

#include <fmt/core.h>

#include <cmath>
#include <nlohmann/json.hpp>
#include <sstream>

#include "actors/sweep/space/value.h"
#include "core/text/strings.h"
#include "troupe/errors.h"

namespace troupe::sweep {
namespace {

using Json = nlohmann::json;

constexpr const char* kKinds[] = {"plan",  "start",  "report", "end",    "close",
                                  "prior", "reopen", "code",   "sharing"};

// Writes JSON directly, because there are thousands of records per second.
class Object {
 public:
  Object& add(const char* key, std::int64_t value) {
    return name(key), text_ += std::to_string(value), *this;
  }
  Object& add(const char* key, double value) { return name(key), number(value), *this; }
  Object& add(const char* key, const std::string& value) {
    return name(key), text_ += quote_json(value), *this;
  }
  Object& add(const char* key, const std::vector<std::string>& values) {
    std::string list;
    for (const std::string& one : values) list += (list.empty() ? "" : ",") + quote_json(one);
    name(key);
    ((text_ += '[') += list) += ']';
    return *this;
  }
  Object& add(const char* key, const Point& values) {
    name(key);
    text_ += '[';
    for (std::size_t i = 0; i < values.size(); ++i) {
      if (i > 0) text_ += ',';
      number(values[i]);
    }
    text_ += ']';
    return *this;
  }
  Object& add(const char* key, const Metrics& metrics) {
    name(key);
    Object inner;
    for (const auto& [metric, value] : metrics) {
      inner.text_ += inner.text_.size() > 1 ? "," : "";
      inner.text_ += quote_json(metric) + ":";
      inner.number(value);
    }
    text_ += inner.done();
    return *this;
  }
  Object& add(const char* key, const FileDigests& files) {
    name(key);
    text_ += text::dump_json(Json(files));
    return *this;
  }
  std::string done() { return std::move(text_ += '}'); }

 private:
  void name(const char* key) {
    if (text_.size() > 1) text_ += ',';
    ((text_ += '"') += key) += "\":";
  }
  void number(double value) {
    // JSON cannot represent non-finite numbers.
    if (std::isfinite(value))
      text_ += show_number(value);
    else
      text_ += std::isnan(value) ? "\"nan\"" : value > 0 ? "\"inf\"" : "\"-inf\"";
  }
  std::string text_ = "{";
};

double number_of(const Json& json) {
  if (json.is_number()) return json.get<double>();
  std::string text = json.get<std::string>();
  return text == "inf" ? HUGE_VAL : text == "-inf" ? -HUGE_VAL : std::nan("");
}

// Older journals store the overrides as one string, with one per line.
std::vector<std::string> changes_of(const nlohmann::json& record) {
  auto changes = record.find("changes");
  if (changes == record.end()) return {};
  if (!changes->is_string()) return *changes;
  std::vector<std::string> out;
  std::istringstream lines(changes->get<std::string>());
  for (std::string line; std::getline(lines, line);) out.push_back(line);
  return out;
}

}  // namespace

std::string encode_record(const Record& record) {
  Object out;
  out.add("kind", std::string(kKinds[static_cast<int>(record.kind)])).add("time", record.time);
  if (record.kind == Record::Kind::plan) {
    out.add("file", record.source.file).add("folder", record.source.directory);
    out.add("version", std::int64_t{record.source.version});
    return out.add("changes", record.source.changes).add("text", record.source.text).done();
  }
  if (record.kind == Record::Kind::close) return out.add("note", record.note).done();
  if (record.kind == Record::Kind::code) return out.add("files", record.files).done();
  if (record.kind == Record::Kind::prior)
    return out.add("at", record.at).add("metrics", record.metrics).done();
  if (record.kind == Record::Kind::reopen) {
    out.add("max_trials", std::int64_t{record.max_trials});
    return out.add("retries_failed", std::int64_t{record.retries_failed ? 1 : 0}).done();
  }
  out.add("trial", std::int64_t{record.trial}).add("attempt", std::int64_t{record.attempt});
  if (record.kind == Record::Kind::start) {
    if (record.parent != 0) out.add("parent", std::int64_t{record.parent});
    return out.add("until", record.until).add("at", record.at).done();
  }
  if (record.kind == Record::Kind::report) {
    if (record.label) out.add("label", *record.label);
    if (record.metric_source != Source::logged)
      out.add("source", static_cast<std::int64_t>(record.metric_source));
    if (!record.note.empty()) out.add("note", record.note);
    if (!record.late.names.empty()) out.add("late_step", record.late.step).add("late", record.late.names);
    out.add("step", record.step).add("verdict", static_cast<std::int64_t>(record.verdict));
    return out.add("metrics", record.metrics).done();
  }
  return out.add("ending", static_cast<std::int64_t>(record.ending)).add("note", record.note).done();
}

Record decode_record(std::string_view text) {
  try {
    Json json = Json::parse(text);
    Record out;
    std::string kind = json.at("kind");
    while (kind != kKinds[static_cast<int>(out.kind)]) {
      if (out.kind == Record::Kind::sharing) throw std::runtime_error("unknown kind " + kind);
      out.kind = static_cast<Record::Kind>(static_cast<int>(out.kind) + 1);
    }
    out.time = json.value("time", 0.0);
    out.trial = json.value("trial", 0U);
    out.attempt = json.value("attempt", 0U);
    out.parent = json.value("parent", 0U);
    out.max_trials = json.value("max_trials", 0U);
    out.retries_failed = json.value("retries_failed", 0) != 0;
    out.metric_source = static_cast<Source>(json.value("source", static_cast<int>(Source::logged)));
    if (auto label = json.find("label"); label != json.end()) out.label = number_of(*label);
    out.step = json.value("step", std::int64_t{0});
    out.until = json.value("until", std::int64_t{0});
    out.verdict = static_cast<Verdict>(json.value("verdict", 0));
    out.ending = static_cast<Ending>(json.value("ending", 0));
    out.note = json.value("note", "");
    out.late = {json.value("late_step", std::int64_t{0}), json.value("late", std::vector<std::string>())};
    out.files = json.value("files", FileDigests());
    if (auto at = json.find("at"); at != json.end())
      for (const Json& one : *at) out.at.push_back(number_of(one));
    if (auto metrics = json.find("metrics"); metrics != json.end())
      for (const auto& [name, value] : metrics->items()) out.metrics.emplace_back(name, number_of(value));
    if (out.kind == Record::Kind::plan) {
      out.source = {json.at("file"), json.at("text"), json.at("folder"), changes_of(json),
                    json.value("version", 1)};
      if (out.source.version > kSweepVersion)
        throw std::runtime_error(
            fmt::format("a later release wrote it in version {}, and this release reads up to {}",
                        out.source.version, kSweepVersion));
    }
    return out;
  } catch (const std::exception& error) {
    throw_failure(Error(ErrorKind::internal,
                        fmt::format("cannot parse a record of the sweep's journal: {}", error.what())));
  }
}

}  // namespace troupe::sweep
