#include "actors/serve/scheduler/repository.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "actors/serve/openai/json_object.h"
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

// Version 0 stands for the latest one, so that a replay reaches the latest one of the next deployment.
void RepositoryModel::address(InferRequest& request, std::uint32_t version) const {
  std::vector<std::string> outputs;
  for (WantedOutput& wanted : request.outputs) {
    outputs.push_back(text::quote_json(wanted.name));
    if (auto found = labels.find(wanted.name); found != labels.end()) wanted.labels = &found->second;
    wanted.batch_dimensions = max_batch_size > 0 ? 1 : 0;
  }
  request.parameters =
      fmt::format(R"({{".model":{},".version":{},".id":{},".outputs":[{}],".parameters":{}}})",
                  text::quote_json(name), version == versions.back() ? 0 : version,
                  text::quote_json(request.id), fmt::join(outputs, ","), request.parameters);
}

std::string_view addressed_version(const Values& inputs) {
  if (inputs.empty() || inputs.back().name != kParametersName) return "0";
  return JsonObject::parse(inputs.back().texts.at(0)).value_or(JsonObject()).get(".version");
}

ModelDescription ModelDescription::of(Model& model) {
  auto all = nlohmann::json::parse(to_response(model.predict(description_request())).body);
  ModelDescription out{{},
                       all.value("main", ""),
                       all.value("warning", ""),
                       all.value("unbatched", ""),
                       all.value("has_handler", false)};
  for (const auto& one : all["models"]) {
    out.models.push_back(
        {one.at("name"),
         one.at("platform"),
         one.at("versions"),
         {read_described_ports(one.at("inputs")), read_described_ports(one.at("outputs")), true},
         one.at("config").at("max_batch_size"),
         one.at("batches"),
         one.at("labels"),
         one.at("config").dump()});
  }
  return out;
}

const RepositoryModel* ModelDescription::find(std::string_view name) const {
  auto found = std::ranges::find(models, name, &RepositoryModel::name);
  return found == models.end() ? nullptr : &*found;
}

const RepositoryModel* ModelDescription::addressed_by(const Values& inputs) const {
  if (inputs.empty() || inputs.back().name != kParametersName) return find(main);
  JsonObject address = JsonObject::parse(inputs.back().texts.at(0)).value_or(JsonObject());
  if (!address.has(".model")) return find(main);
  std::string_view version = address.get(".version");
  for (const RepositoryModel& model : models) {
    if (text::quote_json(model.name) == address.get(".model"))
      return version == "0" || model.find_version(version) != 0 ? &model : nullptr;
  }
  return nullptr;
}

}  // namespace troupe::serve
