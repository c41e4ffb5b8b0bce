#include "core/telemetry/metric_table.h"

#include <cmath>

#include "core/telemetry/series.h"
#include "core/telemetry/text.h"

namespace troupe::telemetry {
namespace {

void add_line(std::string& out, const std::string& name, const std::string& labels, double value) {
  out += name;
  if (!labels.empty()) out.append("{").append(labels).append("}");
  out.append(" ").append(number(value)).append("\n");
}

void add_title(std::string& out, const Sample& of) {
  constexpr const char* kKinds[] = {" counter\n", " gauge\n", " histogram\n"};
  std::string help = of.help.empty() ? of.name : of.help;
  std::erase(help, '"');  // Quotes are not escaped in help text.
  help = quote_label(help);
  out += "# HELP " + of.name + " " + help.substr(1, help.size() - 2) + "\n# TYPE " + of.name +
         kKinds[static_cast<int>(of.kind)];
}

void add_histogram(std::string& out, const Sample& of) {
  double count = 0;
  for (std::size_t i = 0; i < of.counts.size(); ++i) {
    std::string labels = of.labels + (of.labels.empty() ? "le=" : ",le=");
    labels += quote_label(i < of.bounds.size() ? number(of.bounds[i]) : "+Inf");
    add_line(out, of.name + "_bucket", labels, count += static_cast<double>(of.counts[i]));
  }
  add_line(out, of.name + "_sum", of.labels, of.value);
  add_line(out, of.name + "_count", of.labels, count);
}

}  // namespace

// A histogram also occupies its name with suffixes.
bool MetricTable::clashes(const Sample& update) const {
  auto first_of = [&](const std::string& name) {
    auto at = entries_.lower_bound({name, ""});
    return at != entries_.end() && at->first.first == name ? &at->second.sum : nullptr;
  };
  for (std::string end : {"_bucket", "_sum", "_count"}) {
    if (update.kind == Kind::histogram && first_of(update.name + end) != nullptr) return true;
    const Sample* whole = update.name.ends_with(end)
                              ? first_of(update.name.substr(0, update.name.size() - end.size()))
                              : nullptr;
    if (whole != nullptr && whole->kind == Kind::histogram) return true;
  }
  return false;
}

bool MetricTable::add(const Sample& update, std::uint64_t source) {
  if (update.kind > Kind::histogram ||
      update.counts.size() != (update.kind == Kind::histogram ? update.bounds.size() + 1 : 0))
    return false;
  if (auto kin = entries_.lower_bound({update.name, ""});
      kin != entries_.end() && kin->first.first == update.name)
    if (kin->second.sum.kind != update.kind || kin->second.sum.bounds != update.bounds) return false;
  Key key(update.name, update.labels);
  if (std::isnan(update.value)) {
    if (auto own = gauges_.find(source); own != gauges_.end() && own->second.erase(key) > 0)
      forget(key, source);
    return true;
  }
  auto at = entries_.find(key);
  if (at == entries_.end()) {
    if (lines_ >= kMaxLines || clashes(update)) return false;
    lines_ += 1 + update.counts.size();
    at = entries_.emplace(key, Entry{update, {}}).first;
  } else {
    at->second.sum.value += update.value;
    for (std::size_t i = 0; i < update.counts.size(); ++i) at->second.sum.counts[i] += update.counts[i];
  }
  if (update.kind == Kind::gauge) {
    at->second.sum.value = 0;
    at->second.parts[source] = update.value;
    gauges_[source].insert(std::move(key));
  }
  return true;
}

void MetricTable::forget(const Key& key, std::uint64_t source) {
  auto& parts = entries_.at(key).parts;
  parts.erase(source);
  if (parts.empty()) lines_ -= entries_.erase(key);
}

void MetricTable::forget(std::uint64_t source) {
  if (auto own = gauges_.extract(source))
    for (const Key& key : own.mapped()) forget(key, source);
}

std::string MetricTable::text() const {
  std::string out, name;
  for (const auto& [key, entry] : entries_) {
    if (std::exchange(name, key.first) != key.first) add_title(out, entry.sum);
    double value = entry.sum.value;
    for (const auto& [source, part] : entry.parts) value += part;
    if (entry.sum.kind == Kind::histogram)
      add_histogram(out, entry.sum);
    else
      add_line(out, name, key.second, value);
  }
  return out;
}

std::string own_metrics() {
  MetricTable table;
  for (const Sample& sample : read_series()) table.add(sample);
  return table.text();
}

}  // namespace troupe::telemetry
