#include "actors/serve/gateway/library_routes.h"

#include <fmt/format.h>

#include <algorithm>

#include "actors/serve/gateway/call.h"
#include "actors/serve/openai/json_object.h"
#include "actors/serve/openai/request.h"
#include "actors/serve/protocol/bad_request.h"
#include "core/text/strings.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

bool is_mlflow_route(std::string_view route) {
  return text::is_one_of(route, {"/invocations", "/ping", "/version"});
}

bool is_text_route(std::string_view route) {
  return text::is_one_of(route, {"/info", "/tokenize", "/predict", "/classify"});
}

bool has_library_route(const Served& served, std::string_view route) {
  const Host& host = *served.versions.front().host;
  if (is_mlflow_route(route)) return host.options().choice.format == "mlflow";
  auto has = [](const std::vector<Port>& ports, const char* name) {
    return std::ranges::count(ports, name, &Port::name) > 0;
  };
  const Signature& signature = host.signature();
  if (host.options().choice.format != "huggingface" || !has(signature.inputs, "text")) return false;
  return route == "/info" || route == "/tokenize" || has(signature.outputs, "label");
}

// Returns an empty name if the request is not for a loader.
std::string deployment_for_route(const Exchange& exchange, const Table& table, std::string_view route) {
  if (table.find(route.substr(1)) != nullptr || table.pending.contains(route.substr(1))) return "";
  std::string_view wanted;
  if (is_text_route(route)) wanted = JsonObject::parse(exchange.body()).value_or(JsonObject()).get("model");
  bool is_named = wanted.starts_with('"');
  std::vector<std::string> names;
  for (const auto& [name, served] : table.served) {
    const Host& host = *served.versions.front().host;
    bool is_engine_route =
        api_route_of(route) || std::ranges::count(host.deployment().engine.routes, route) > 0;
    if (!is_named && host.uses_engine() && is_engine_route) return "";
    if (has_library_route(served, route) && (!is_named || wanted == text::quote_json(name)))
      names.push_back(name);
  }
  if (names.size() > 1) {
    throw BadRequest(fmt::format("several models have this route ({}); send the request to /MODEL{}",
                                 fmt::join(names, ", "), route));
  }
  // The model that is still loading may be the one that the client means.
  if (!is_named && !table.has_started && table.is_loading())
    throw BadRequest("the models are loading; retry later", 503);
  return names.empty() ? "" : names.front();
}

}  // namespace

bool answer_library_route(const Router& router, const std::shared_ptr<Exchange>& exchange,
                          const Table& table) {
  std::string_view path = exchange->path();
  std::size_t slash = std::min(path.rfind('/'), path.size());
  std::string_view route = path.substr(slash);
  if (!is_mlflow_route(route) && !is_text_route(route)) return false;
  std::string name =
      slash == 0 ? deployment_for_route(*exchange, table, route) : decode_url(path.substr(1, slash - 1));
  const Served* served = table.find(name);
  if (served == nullptr || !has_library_route(*served, route)) return false;
  struct LibraryCall : Call {
    using Call::Call;
    Response response;
  };
  auto call = std::make_shared<LibraryCall>(router, exchange, served->any().host, name);
  Request request{std::string(exchange->method()),
                  std::string(route),
                  std::string(exchange->query()),
                  std::string(exchange->header("content-type")),
                  exchange->body(),
                  {{"x-troupe-model", name}}};
  call->host->handle(
      std::move(request), call->response, [call] { return call->exchange->is_unwanted(); },
      [call](const Outcome& outcome) {
        if (call->handle_failure(outcome)) return;
        for (const auto& [header, value] : call->response.headers) call->exchange->add_header(header, value);
        call->exchange->send(call->response.status, call->response.body, call->response.type);
      });
  return true;
}

}  // namespace troupe::serve
