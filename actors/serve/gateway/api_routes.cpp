#include "actors/serve/gateway/api_routes.h"

#include <fmt/format.h>

#include <algorithm>

#include "actors/serve/gateway/api_call.h"
#include "actors/serve/gateway/filter.h"
#include "actors/serve/openai/embeddings.h"
#include "actors/serve/openai/rerank.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

constexpr std::string_view kModelList = "/v1/models";

bool generates_completions(const Host& host) { return host.generates() && !host.description().model; }

bool supports(const Host& host, ApiRoute route) {
  if (is_embedding(route)) return computes_embeddings(host.signature());
  if (route == ApiRoute::rerank || route == ApiRoute::score) return scores_pairs(host.signature());
  // A C++ program does not declare whether it generates text.
  return route != ApiRoute::other &&
         (generates_completions(host) || host.options().choice.format == "program");
}

const char* requirement_of(ApiRoute route) {
  if (is_embedding(route)) return "the input `text` and the output `embedding`";
  if (route == ApiRoute::rerank || route == ApiRoute::score)
    return "the inputs `text` and `text_pair`, and one value in `scores`";
  return route == ApiRoute::other ? "an engine" : "a language model or a generate() function";
}

bool lists_route(const Host& host, std::string_view path) {
  return std::ranges::count(host.deployment().engine.routes, path) > 0;
}

std::optional<ApiRoute> find_route(const Table& table, std::string_view path) {
  if (std::optional<ApiRoute> route = api_route_of(path)) return route;
  for (const auto& [name, served] : table.served)
    if (lists_route(*served.versions.front().host, path)) return ApiRoute::other;
  return std::nullopt;
}

// Returns the only deployment that can answer a request without the name of a model.
std::string only_model_for(const Table& table, ApiRoute route, std::string_view path) {
  std::vector<std::string> names;
  std::vector<std::string> engines;
  for (const auto& [name, served] : table.served) {
    const Host& host = *served.versions.front().host;
    if (host.uses_engine() || supports(host, route)) (host.uses_engine() ? engines : names).push_back(name);
  }
  // The model that is still loading may be the one that the client means.
  if (!table.is_configured || (!table.has_started && table.is_loading()))
    throw ApiError{503, "the models are loading; retry later"};
  if (names.empty()) names = engines;
  if (names.empty())
    throw ApiError{404, fmt::format("no model on this server supports {:.200}, which needs {}", path,
                                    requirement_of(route))};
  if (names.size() == 1) return names.front();
  throw ApiError{400,
                 fmt::format("model is missing; set it to one of {}, or send the request to /MODEL{:.200}",
                             fmt::join(names, ", "), path),
                 "model"};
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
    if (!host.uses_engine() && !generates_completions(host) && !computes_embeddings(host.signature()) &&
        !scores_pairs(host.signature()))
      continue;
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
  auto base = table.aliases.find(name);
  find_served(table, base == table.aliases.end() ? name : base->second);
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

ApiRequest read_request(const Exchange& exchange, ApiRoute route, std::string_view path) {
  bool has_form = route == ApiRoute::other && is_form(exchange.header("content-type"));
  ApiRequest request =
      has_form ? read_form_request(exchange.body()) : read_api_request(route, exchange.body());
  request.path = path;
  return request;
}

void answer_api_request(const Router& router, const std::shared_ptr<Exchange>& exchange, const Table& table,
                        ApiRoute route, std::string_view path, const std::string& deployment) {
  expect_method(*exchange, "POST");
  ApiRequest request = read_request(*exchange, route, path);
  auto alias = table.aliases.find(request.model);
  if (!deployment.empty() && (alias == table.aliases.end() || alias->second != deployment))
    request.model = deployment;
  if (request.model.empty() && !request.is_completion()) request.model = only_model_for(table, route, path);
  const Served::Version* version = find_api_model(table, request.model);
  if (version == nullptr) refuse_unknown_model(table, request.model);
  const Host& host = *version->host;
  if (host.uses_engine() ? !api_route_of(path) && !lists_route(host, path) : !supports(host, route)) {
    throw ApiError{route == ApiRoute::other ? 404 : 400,
                   fmt::format("the model '{}' does not support {:.200}, which needs {}", request.model, path,
                               host.uses_engine() ? "an entry in engine.routes" : requirement_of(route)),
                   "model"};
  }
  if (start_filter(router, exchange, host)) return;
  auto call = std::make_shared<ApiCall>(router, exchange, version->host, std::move(request));
  if (host.uses_engine())
    relay_to_engine(call);
  else if (call->request.is_completion())
    complete_with_generate(call);
  else if (route == ApiRoute::rerank || route == ApiRoute::score)
    compute_ranking(call);
  else
    compute_embeddings(call);
}

bool names_engine_model(const Exchange& exchange, const Table& table) try {
  std::optional<ApiRoute> route = api_route_of(exchange.path());
  if (!route || exchange.method() != "POST") return false;
  const Served::Version* version = find_api_model(table, read_request(exchange, *route, "").model);
  return version != nullptr && version->host->uses_engine();
} catch (const ApiError&) {
  return false;
}

void answer_or_refuse(Exchange& exchange, const std::function<void()>& answer) {
  try {
    answer();
  } catch (const ApiError& error) {
    send_api_error(exchange, error);
  } catch (const BadRequest& wrong) {
    if (wrong.allowed_methods != nullptr) exchange.add_header("Allow", wrong.allowed_methods);
    send_api_error(exchange, {wrong.status, wrong.what()});
  } catch (const std::exception& failure) {
    send_api_error(exchange, {500, failure.what()});
  }
}

}  // namespace

bool names_api_model(const Exchange& exchange, const Table& table) try {
  if (exchange.path().starts_with(kModelList)) return !describe_api_models(table).empty();
  std::optional<ApiRoute> route = find_route(table, exchange.path());
  if (!route || exchange.method() != "POST") return false;
  const std::string model = read_request(exchange, *route, "").model;
  const Served::Version* version = find_api_model(table, model);
  return version != nullptr ? !version->host->is_application() : table.pending.contains(model);
} catch (const ApiError&) {
  return false;
}

bool has_handler(const Table& table, const std::string& name) {
  const Served* served = table.find(name);
  if (served == nullptr) return table.pending.contains(name);
  return std::ranges::any_of(served->versions, [](const Served::Version& version) {
    return version.host->options().choice.format == "program" || version.host->description().links("http");
  });
}

bool answer_api(const Router& router, const std::shared_ptr<Exchange>& exchange, const Table& table) {
  std::string_view path = exchange->path();
  std::optional<ApiRoute> route = find_route(table, path);
  if (!route && !path.starts_with("/v1/")) return false;
  std::string first_part(path.substr(1, path.find('/', 1) - 1));
  if (has_handler(table, first_part) && !names_engine_model(*exchange, table)) return false;
  bool is_unknown = !route || (route == ApiRoute::other && exchange->method() != "POST");
  answer_or_refuse(*exchange, [&] {
    if (!is_unknown) return answer_api_request(router, exchange, table, *route, path, "");
    if (!route && is_openai_path(path)) return answer_model_list(*exchange, table);
    throw ApiError{table.is_configured ? 404 : 503,
                   fmt::format("no such route: {} {:.200}; this server has /v1/chat/completions, "
                               "/v1/completions, /v1/embeddings, "
                               "/v1/rerank and /v1/models, and passes other POST requests to engines",
                               exchange->method(), path)};
  });
  return true;
}

bool answer_api_of(const Router& router, const std::shared_ptr<Exchange>& exchange, const Table& table,
                   const std::string& deployment, std::string_view path) {
  std::optional<ApiRoute> route = find_route(table, path);
  if (!route || has_handler(table, deployment)) return false;
  answer_or_refuse(*exchange, [&] { answer_api_request(router, exchange, table, *route, path, deployment); });
  return true;
}

}  // namespace troupe::serve
