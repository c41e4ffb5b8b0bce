#include "actors/serve/scheduler/repository.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "actors/serve/protocol/plain.h"

namespace troupe::serve {
namespace {

std::vector<Port> read_described_ports(const nlohmann::json& from) {
  std::vector<Port> out;
  for (const auto& port : from) out.push_back({port.at("name"), port.at("datatype"), port.at("shape")});
  return out;
}

}  // namespace

std::uint32_t RepositoryModel::find_version(std::string_view number) const {
  for (std::uint32_t version : versions)
    if (std::to_string(version) == number) return version;
  return number.empty() ? versions.back() : 0;
}

void RepositoryModel::address(InferRequest& request) const {
  std::vector<std::string> outputs;
  for (WantedOutput& wanted : request.outputs) {
    outputs.push_back(text::quote_json(wanted.name));
    if (auto found = labels.find(wanted.name); found != labels.end()) wanted.labels = &found->second;
    wanted.batch_dimensions = max_batch_size > 0 ? 1 : 0;
  }
  request.parameters = fmt::format(R"({{".id":{},".outputs":[{}],".parameters":{}}})",
                                   text::quote_json(request.id), fmt::join(outputs, ","), request.parameters);
}

ModelDescription ModelDescription::of(Model& model) {
  auto all = nlohmann::json::parse(to_response(model.predict(description_request())).body);
  ModelDescription out{std::nullopt, all.value("warning", ""), all.value("unbatched", ""),
                       all.value("operations", std::vector<std::string>()), all.value("members", "")};
  if (!all.contains("model")) return out;
  const nlohmann::json& one = all["model"];
  out.model = {one.at("name"),
               one.at("platform"),
               {one.at("version")},
               {read_described_ports(one.at("inputs")), read_described_ports(one.at("outputs")), true},
               one.at("config").at("max_batch_size"),
               one.at("batches"),
               one.at("labels"),
               one.at("config").dump(),
               one.at("decoupled"),
               one.dump()};
  return out;
}

bool ModelDescription::links(std::string_view operation) const {
  return std::ranges::count(operations, operation) > 0;
}

}  // namespace troupe::serve
