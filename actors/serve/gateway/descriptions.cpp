#include "actors/serve/gateway/descriptions.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "core/text/strings.h"
#include "troupe/version.h"

namespace troupe::serve {
namespace {

using nlohmann::ordered_json;

ordered_json ports(const std::vector<Port>& all) {
  ordered_json out = ordered_json::array();
  for (const Port& port : all)
    out.push_back({{"name", port.name}, {"datatype", port.datatype}, {"shape", port.shape}});
  return out;
}

ordered_json config_ports(const std::vector<Port>& all, bool takes_rows) {
  ordered_json out = ordered_json::array();
  for (const Port& port : all) {
    std::string type = port.datatype == "BYTES" ? "TYPE_STRING" : "TYPE_" + port.datatype;
    Shape dims(port.shape.begin() + (takes_rows ? 1 : 0), port.shape.end());
    out.push_back({{"name", port.name}, {"data_type", type}, {"dims", dims}});
  }
  return out;
}

ordered_json duration(std::uint64_t count, std::uint64_t ns) { return {{"count", count}, {"ns", ns}}; }

ordered_json batch_statistics(const Host::Counts& counts) {
  ordered_json out = ordered_json::array();
  for (std::size_t rows = 0; rows < counts.by_rows.size(); ++rows)
    if (std::uint64_t batches = counts.by_rows[rows].batches; batches > 0)
      out.push_back({{"batch_size", rows},
                     {"compute_input", duration(batches, 0)},
                     {"compute_infer", duration(batches, counts.by_rows[rows].ns)},
                     {"compute_output", duration(batches, 0)}});
  return out;
}

ordered_json statistics_of(const Host& host, const std::string& model, std::uint32_t version) {
  const Host::Counts& counts = host.counts();
  std::uint64_t answered = counts.answered, computed = counts.computed_ns, waited = counts.waited_ns;
  return {{"name", model},
          {"version", std::to_string(version)},
          {"last_inference", counts.last_unix_ms.load()},
          {"inference_count", counts.rows.load()},
          {"execution_count", counts.batches.load()},
          {"inference_stats",
           {{"success", duration(answered, computed + waited)},
            {"fail", duration(counts.failed, 0)},
            {"queue", duration(answered, waited)},
            {"compute_input", duration(answered, 0)},
            {"compute_infer", duration(answered, computed)},
            {"compute_output", duration(answered, 0)}}},
          {"batch_stats", batch_statistics(counts)}};
}

}  // namespace

std::string server_json() {
  return text::dump_json<ordered_json>(
      {{"name", "troupe"},
       {"version", troupe::version()},
       {"extensions",
        {"classification", "model_repository", "model_configuration", "schedule_policy", "statistics",
         "binary_tensor_data", "parameters"}}});
}

std::string model_json(const Target& target) {
  ordered_json versions = ordered_json::array();
  if (target.triton != nullptr)
    for (std::uint32_t number : target.host->group().find_model(target.triton->name)->versions)
      versions.push_back(std::to_string(number));
  else
    for (const auto& version : target.served->versions) versions.push_back(std::to_string(version.number));
  return text::dump_json<ordered_json>(
      {{"name", target.model},
       {"versions", versions},
       {"platform",
        target.triton != nullptr ? target.triton->platform : target.chosen->host->options().choice.format},
       {"inputs", ports(target.signature().inputs)},
       {"outputs", ports(target.signature().outputs)}});
}

std::string model_ready_json(const std::string& name, bool is_ready) {
  return text::dump_json<ordered_json>({{"name", name}, {"ready", is_ready}});
}

std::string config_json(const Target& target) {
  if (target.triton != nullptr) return target.triton->config;
  const Host& host = *target.chosen->host;
  bool takes_rows = host.signature().takes_rows();
  std::int64_t rows = host.deployment().batch_rows;
  return text::dump_json<ordered_json>({{"name", target.model},
                                        {"platform", host.options().choice.format},
                                        {"backend", host.options().choice.format},
                                        {"max_batch_size", takes_rows ? (rows > 0 ? rows : INT32_MAX) : 0},
                                        {"input", config_ports(host.signature().inputs, takes_rows)},
                                        {"output", config_ports(host.signature().outputs, takes_rows)}});
}

std::string statistics_json(const Table& table, const Target* target) {
  ordered_json all = ordered_json::array();
  for (const auto& [name, served] : table.served) {
    if (target != nullptr && name != target->deployment) continue;
    for (const auto& one : served.versions) {
      for (const auto& [plan, host] : one.host->group().members()) {
        const bool is_triton = plan.version > 0;
        const std::uint32_t version = is_triton ? plan.version : one.number;
        if (!plan.takes_clients) continue;
        if (target != nullptr && !target->version.empty() && std::to_string(version) != target->version)
          continue;
        if (target != nullptr && target->triton != nullptr && target->triton->name != plan.name) continue;
        all.push_back(statistics_of(*host, is_triton ? plan.name : name, version));
      }
    }
  }
  return text::dump_json<ordered_json>({{"model_stats", all}});
}

std::string index_json(const Table& table, bool only_ready) {
  ordered_json all = ordered_json::array();
  auto add = [&](const std::string& model, const std::string& version, bool is_ready) {
    const char* otherwise = table.failed.count(model) > 0 ? "UNAVAILABLE" : "LOADING";
    if (is_ready || !only_ready)
      all.push_back(
          {{"name", model}, {"version", version}, {"state", is_ready ? "READY" : otherwise}, {"reason", ""}});
  };
  for (const auto& [name, served] : table.served) {
    const Host& first = *served.versions.front().host;
    for (const RepositoryModel& model : first.group().models()) {
      bool has_own_name = model.name == name || std::ranges::count(first.deployment().models, model.name) > 0;
      for (std::uint32_t number : model.versions)
        add(has_own_name ? model.name : name + "/" + model.name, std::to_string(number), first.is_ready());
    }
    for (const auto& [model, why] : first.group().unsupported())
      if (!only_ready)
        all.push_back({{"name", model}, {"version", ""}, {"state", "UNAVAILABLE"}, {"reason", why}});
    if (!first.group().models().empty()) continue;
    for (const auto& one : served.versions) add(name, std::to_string(one.number), one.host->is_ready());
  }
  for (const std::string& model : table.pending) add(model, "", false);
  return text::dump_json(all);
}

}  // namespace troupe::serve
