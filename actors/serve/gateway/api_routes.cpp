#include "actors/serve/gateway/api_routes.h"

#include <fmt/format.h>

#include <algorithm>

#include "actors/serve/gateway/api_call.h"
#include "actors/serve/openai/embeddings.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

constexpr std::string_view kModelList = "/v1/models";

bool has_v1_handler(const Table& table) {
  const Served* served = table.find("v1");
  if (served == nullptr) return table.pending.contains("v1");
  return std::ranges::any_of(served->versions, [](const Served::Version& version) {
    const ModelChoice& choice = version.host->options().choice;
    return choice.format == "program" || (choice.format == "python" && choice.file.ends_with(".py"));
  });
}

// Returns the version for a deployment's name or an adapter's name, or null.
const Served::Version* find_api_model(const Table& table, const std::string& name) {
  if (const Served* served = table.find(name)) return &served->any();
  auto has_adapter = [&](const Served::Version& version) {
    return version.host->deployment().engine.has_adapter(name);
  };
  // During an update that adds or removes the adapter, only some of the versions have it.
  for (const auto& [deployment, served] : table.served) {
    if (const Served::Version& chosen = served.any(); has_adapter(chosen)) return &chosen;
    if (has_adapter(served.versions.front())) return &served.versions.front();
  }
  return nullptr;
}

// Returns the JSON of each model by its name.
std::map<std::string, std::string> describe_api_models(const Table& table) {
  std::map<std::string, std::string> out;
  for (const auto& [name, served] : table.served) {
    const Host& host = *served.versions.front().host;
    if (!host.uses_engine() && !host.generates() && !computes_embeddings(host.signature())) continue;
    auto add = [&](const std::string& id, const std::string& parent) {
      out.emplace(id,
                  fmt::format(R"({{"id":{},"object":"model","created":{},"owned_by":"troupe","parent":{}}})",
                              text::quote_json(id), host.version().created, parent));
    };
    add(name, "null");
    for (const LoraAdapter& adapter : host.deployment().engine.adapters)
      add(adapter.name, text::quote_json(name));
  }
  return out;
}

[[noreturn]] void refuse_unknown_model(const Table& table, const std::string& name) {
  constexpr std::size_t kMaxNames = 20;
  auto base = table.adapter_bases.find(name);
  find_served(table, base == table.adapter_bases.end() ? name : base->second);
  std::vector<std::string> names;
  for (const auto& [known, json] : describe_api_models(table))
    if (names.size() < kMaxNames) names.push_back(known);
  throw ApiError{404,
                 fmt::format("the model '{:.200}' does not exist; this server has {}", name,
                             names.empty() ? "none" : fmt::format("{}", fmt::join(names, ", "))),
                 "model", "model_not_found"};
}

void answer_model_list(Exchange& exchange, const Table& table) {
  expect_method(exchange, "GET");
  std::map<std::string, std::string> models = describe_api_models(table);
  if (std::string_view rest = exchange.path().substr(kModelList.size()); rest.size() > 1) {
    std::string name = decode_url(rest.substr(1));
    if (!models.contains(name)) refuse_unknown_model(table, name);
    return exchange.send_json(200, models.at(name));
  }
  std::string list;
  for (const auto& [name, json] : models) list.append(list.empty() ? "" : ",").append(json);
  exchange.send_json(200, R"({"object":"list","data":[)" + list + "]}");
}

void answer_api_request(const Router& router, const std::shared_ptr<Exchange>& exchange, const Table& table,
                        ApiRoute route) {
  expect_method(*exchange, "POST");
  ApiRequest request = read_api_request(route, exchange->body());
  const Served::Version* version = find_api_model(table, request.model);
  if (version == nullptr) refuse_unknown_model(table, request.model);
  const Host& host = *version->host;
  bool is_embedding = route == ApiRoute::embedding;
  // A C++ program does not declare whether it generates text.
  bool is_supported = is_embedding ? computes_embeddings(host.signature())
                                   : host.generates() || host.options().choice.format == "program";
  if (!is_supported && !host.uses_engine()) {
    throw ApiError{
        400,
        fmt::format("the model '{}' does not support {}, which needs {}", request.model, path_of(route),
                    is_embedding ? "the input `text` and the output `embedding`"
                                 : "a language model or a generate() function"),
        "model"};
  }
  auto call = std::make_shared<ApiCall>(router, exchange, version->host, std::move(request));
  if (host.uses_engine())
    relay_to_engine(call);
  else if (is_embedding)
    compute_embeddings(call);
  else
    complete_with_generate(call);
}

bool names_engine_model(const Exchange& exchange, const Table& table) try {
  std::optional<ApiRoute> route = api_route_of(exchange.path());
  if (!route || exchange.method() != "POST") return false;
  const Served::Version* version = find_api_model(table, read_api_request(*route, exchange.body()).model);
  return version != nullptr && version->host->uses_engine();
} catch (const ApiError&) {
  return false;
}

}  // namespace

bool answer_openai(const Router& router, const std::shared_ptr<Exchange>& exchange, const Table& table) {
  if (has_v1_handler(table) && !names_engine_model(*exchange, table)) return false;
  try {
    if (std::optional<ApiRoute> route = api_route_of(exchange->path())) {
      answer_api_request(router, exchange, table, *route);
    } else if (is_openai_path(exchange->path())) {
      answer_model_list(*exchange, table);
    } else {
      throw ApiError{
          table.is_configured ? 404 : 503,
          fmt::format("no such route: {:.200}; this server has /v1/chat/completions, /v1/completions, "
                      "/v1/embeddings and /v1/models",
                      exchange->path())};
    }
  } catch (const ApiError& error) {
    send_api_error(*exchange, error);
  } catch (const BadRequest& wrong) {
    if (wrong.allowed_methods != nullptr) exchange->add_header("Allow", wrong.allowed_methods);
    send_api_error(*exchange, {wrong.status, wrong.what()});
  } catch (const std::exception& failure) {
    send_api_error(*exchange, {500, failure.what()});
  }
  return true;
}

}  // namespace troupe::serve
