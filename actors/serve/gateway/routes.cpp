#include "actors/serve/gateway/routes.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <random>

#include "actors/serve/gateway/api_routes.h"
#include "actors/serve/gateway/call.h"
#include "actors/serve/gateway/descriptions.h"
#include "actors/serve/gateway/filter.h"
#include "actors/serve/gateway/library_routes.h"
#include "actors/serve/gateway/linked_http.h"
#include "actors/serve/gateway/target.h"
#include "actors/serve/openai/errors.h"
#include "actors/serve/protocol/infer.h"
#include "actors/serve/protocol/text.h"
#include "actors/serve/registry/registry.h"
#include "core/text/strings.h"
#include "troupe/http.h"

namespace troupe::serve {
namespace {

constexpr std::string_view kModels = "/v2/models";
constexpr std::string_view kRepository = "/v2/repository";

constinit ByteBudget shadow_budget(std::size_t{256} << 20);  // Shadows must not use the clients' budget.

void send_answer(Exchange& exchange, const InferRequest& request, const Outcome& outcome,
                 const std::string& model, std::uint32_t version) {
  try {
    InferAnswer answer = write_answer(request, outcome.outputs, model, version);
    if (!answer.header) return exchange.send_json(200, answer.body);
    exchange.add_header("Inference-Header-Content-Length", std::to_string(*answer.header));
    exchange.send(200, answer.body, "application/octet-stream");
  } catch (const BadRequest& wrong) {
    exchange.send_json(wrong.status, error_json(wrong.what()));
  }
}

// Sends copies of the request to the shadow versions. The results appear only in their statistics.
void send_to_shadows(const Target& target, const InferRequest& asked, std::size_t bytes) {
  thread_local std::minstd_rand random{std::random_device()()};
  for (const auto& shadow : target.served->shadows) {
    ModelGroup& group = shadow.host->group();
    const ModelGroup::Member* member = target.triton != nullptr && !group.models().empty()
                                           ? group.find(target.triton->name)
                                           : &group.members().front();
    std::shared_ptr<Host> host =
        member != nullptr && random() % 100 < shadow.percent ? group.enter(*member->host) : nullptr;
    if (!host || host->is_full()) continue;
    InferRequest copy = asked;
    try {
      match(copy, host->signature(), target.model);
      auto budget_share = std::make_shared<ByteBudget::Share>(shadow_budget.take(bytes));
      host->predict(std::move(copy.inputs), UINT64_MAX, {}, {}, [budget_share, host](const Outcome&) {});
    } catch (const BadRequest&) {
      host->count_failure();
    }
  }
}

struct Inference : Call {
  using Call::Call;
  InferRequest request;
};

// A response of a decoupled model may have only some of the outputs.
TensorStream stream_of(const std::shared_ptr<Inference>& call, std::uint32_t version) {
  if (!call->exchange->begin_parts()) throw BadRequest(kDecoupledMessage);
  auto send = [call, version](const Values& outputs) {
    InferRequest request = call->request;
    std::erase_if(request.outputs, [&](const WantedOutput& wanted) {
      return std::ranges::count(outputs, wanted.name, &Value::name) == 0;
    });
    InferAnswer answer = write_answer(request, outputs, call->model, version);
    call->exchange->send_part(answer.body, answer.header.value_or(answer.body.size()));
  };
  return {send, [call] { return call->exchange->is_congested(); }};
}

void infer(const Router& router, const std::shared_ptr<Exchange>& exchange, const Target& target) {
  expect_method(*exchange, "POST");
  Host& host = *target.host;
  if (host.is_full()) {
    host.count_failure();
    return send_refusal(*exchange, {{}, 429, fmt::format("the request queue of {} is full", target.model)});
  }
  std::shared_ptr<Host> entered = enter_or_wait(router, exchange, host);
  if (!entered) return;
  std::shared_ptr<Inference> call;
  try {
    call = std::make_shared<Inference>(router, exchange, std::move(entered), target.model);
    call->request =
        read_infer(exchange->body(), exchange->header("inference-header-content-length"), target.signature());
    if (target.triton != nullptr) target.triton->address(call->request);
    match(call->request, host.signature(), target.model);
  } catch (const BadRequest& wrong) {
    host.traffic().count(wrong.status);
    throw;
  }
  const std::size_t bytes = exchange->body().size();
  std::optional<InferRequest> copy;
  if (!target.served->shadows.empty()) copy = call->request;
  std::chrono::microseconds timeout(std::min<std::uint64_t>(call->request.timeout, INT32_MAX));
  const bool is_decoupled = target.triton != nullptr && target.triton->is_decoupled;
  TensorStream stream = is_decoupled ? stream_of(call, target.number) : TensorStream();
  // The second function keeps the exchange alive for the first.
  host.predict(
      std::exchange(call->request.inputs, {}), call->request.priority, timeout,
      [&client = *exchange] { return client.is_unwanted(); },
      [call, is_decoupled, number = target.number](const Outcome& outcome) {
        if (call->handle_failure(outcome)) return;
        if (is_decoupled) return call->exchange->send_json(200, "");
        send_answer(*call->exchange, call->request, outcome, call->model, number);
      },
      std::move(stream));
  if (copy) send_to_shadows(target, *copy, bytes);
}

class Generation final : public GenerationClient {
 public:
  Generation(const Router& router, const std::shared_ptr<Exchange>& exchange, const Target& target,
             std::shared_ptr<Host> host)
      : call_(router, exchange, std::move(host), target.model),
        version_(std::to_string(target.number)),
        is_stream_(target.action == "generate_stream") {}

  bool is_stream() const override { return is_stream_; }
  void restart() override { chunks_.clear(); }
  bool has_stream() const override { return call_.has_stream(); }
  bool is_unwanted() const override { return call_.is_unwanted(); }
  bool is_congested() const override { return call_.is_congested(); }

  bool add(const std::string& chunk) override {
    if (is_stream_)
      call_.write_events("data: " + with_model(chunk, call_.model, version_) + "\n\n");
    else
      chunks_.push_back(chunk);
    return !call_.is_unwanted();
  }

  void finish(const Outcome& outcome) override {
    if (call_.has_stream() && outcome.status != 200)
      call_.write_events("data: " + error_json(outcome.why) + "\n\n");
    if (!call_.has_stream() && call_.handle_failure(outcome)) return;
    if (is_stream_) return call_.end_stream();
    try {
      call_.exchange->send_json(200, with_model(join_chunks(chunks_), call_.model, version_));
    } catch (const BadRequest& wrong) {
      send_refusal(*call_.exchange, {{}, wrong.status, wrong.what()});
    }
  }

 private:
  StreamingCall call_;
  const std::string version_;
  const bool is_stream_;
  std::vector<std::string> chunks_;
};

void generate(const Router& router, const std::shared_ptr<Exchange>& exchange, const Target& target) {
  expect_method(*exchange, "POST");
  std::string request = check_json(exchange->body());
  if (start_filter(router, exchange, *target.chosen->host)) return;
  if (target.triton != nullptr) {
    InferRequest addressed;
    addressed.parameters = std::move(request);
    target.triton->address(addressed);
    request = std::move(addressed.parameters);
  }
  if (std::shared_ptr<Host> host = enter_or_wait(router, exchange, *target.host))
    host->generate(std::move(request), std::make_shared<Generation>(router, exchange, target, host));
}

// "/M[/…]"
void answer_plainly(const Router& router, const std::shared_ptr<Exchange>& exchange, const Table& table) {
  std::string_view rest = exchange->path();
  std::string name = next_part(rest);
  while (table.is_configured && table.find(name) == nullptr && !table.pending.contains(name)) {
    if (rest.empty() || name.size() > kMaxNameBytes) {
      throw BadRequest(
          "no such route; see /v2 for server metadata, or end the base URL of an OpenAI client with /v1",
          404);
    }
    name += "/" + next_part(rest);
  }
  if (answer_api_of(router, exchange, table, name, rest)) return;
  struct Plain : Call {
    using Call::Call;
    Response response;
  };
  const Served::Version& version = find_served(table, name)->any();
  if (version.host->uses_engine()) throw BadRequest(std::string(kOnlyOpenAiRoutes), 404);
  if (version.host->is_application()) {
    const std::string& prefix = version.host->deployment().route_prefix;
    throw BadRequest(fmt::format("the application {} answers {}", name,
                                 prefix.empty() ? "only handles" : "under " + prefix),
                     404);
  }
  if (version.host->description().links("http"))
    return relay_over_link(router, exchange, *version.host, rest);
  if (version.host->description().model)
    throw BadRequest("this model has no plain HTTP handler; use the routes under /v2/models", 404);
  auto call = std::make_shared<Plain>(router, exchange, version.host, name);
  call->host->handle(
      plain_request(*exchange, rest), call->response, [call] { return call->exchange->is_unwanted(); },
      [call](const Outcome& outcome) {
        if (call->handle_failure(outcome)) return;
        for (const auto& [header, value] : call->response.headers) call->exchange->add_header(header, value);
        call->exchange->send(call->response.status, call->response.body, call->response.type);
      });
}

void send_readiness(Exchange& exchange, const Target& target) {
  auto is_ready = [](const Served::Version& version) {
    return version.percent == 0 || version.host->is_ready();
  };
  bool ready = target.version.empty() && target.triton == nullptr
                   ? std::ranges::all_of(target.served->versions, is_ready)
                   : target.host->is_ready();
  exchange.send_json(ready ? 200 : 400, model_ready_json(target.model, ready));
}

void answer_for_model(const Router& router, const std::shared_ptr<Exchange>& exchange, const Table& table,
                      std::string_view path) {
  if (path == "/stats" && table.find("stats") == nullptr)
    return exchange->send_json(200, statistics_json(table, nullptr));
  ModelPath parts = ModelPath::parse(path);
  if (parts.action == "ready" && (!table.is_configured || table.pending.contains(parts.model)))
    return exchange->send_json(503, model_ready_json(parts.model, false));
  Target target = find_target(table, parts);
  bool runs_model = target.action == "infer" || target.action.starts_with("generate");
  if (runs_model && target.chosen->host->uses_engine()) throw BadRequest(std::string(kOnlyOpenAiRoutes));
  if (runs_model && target.host->is_application())
    throw BadRequest("an application answers only under its route prefix", 404);
  if (target.action == "infer") return infer(router, exchange, target);
  if (target.action == "generate" || target.action == "generate_stream")
    return generate(router, exchange, target);
  expect_method(*exchange, "GET");
  if (target.action.empty())
    exchange->send_json(200, model_json(target));
  else if (target.action == "ready")
    send_readiness(*exchange, target);
  else if (target.action == "config")
    exchange->send_json(200, config_json(target));
  else if (target.action == "stats")
    exchange->send_json(200, statistics_json(table, &target));
  else
    throw BadRequest(fmt::format("unknown model endpoint '{}'", target.action), 404);
}

void answer_for_repository(Exchange& exchange, const Table& table, std::string_view path) {
  expect_method(exchange, "POST");
  if (path == "/index") return exchange.send_json(200, index_json(table, asks_for_ready(exchange.body())));
  std::string_view rest = path;
  std::string models = next_part(rest);
  std::string model = next_part(rest);
  std::string action = next_part(rest);
  while (rest.size() > 1) model += "/" + std::exchange(action, next_part(rest));
  if (models != "models" || (action != "load" && action != "unload")) throw BadRequest("no such route", 404);
  if (action == "load" &&
      table.find(table.aliases.contains(model) ? table.aliases.at(model) : model) != nullptr)
    return exchange.send_json(200, "");
  throw BadRequest(
      fmt::format("failed to {} '{}': use `troupe serve` to deploy and remove models", action, model));
}

// Returns the name of the application that gets the request, or an empty string. One at "/" gets every
// request that is not meant for a model.
std::string application_for(const Exchange& exchange, const Table& table) {
  std::string_view path = exchange.path();
  if (exchange.client().empty() || path.starts_with("/v2/health/")) return "";
  std::string name(find_application(table, path));
  if (name.empty() || find_application(table, "/") != name) return name;
  const std::string word = next_part(path);
  path = exchange.path();
  const bool is_protocol =
      path == "/v2" || path.starts_with("/v2/models/") || path.starts_with("/v2/repository/");
  bool has_models = false;
  auto is_meant = [&](const std::string& model) {
    has_models = true;
    return is_protocol || model == word || model.starts_with(word + "/");
  };
  for (const auto& [other, served] : table.served)
    if (!served.versions.front().host->is_application() && is_meant(other)) return "";
  for (const std::string& other : table.pending)
    if (!table.route_prefixes.contains(other) && is_meant(other)) return "";
  return has_models && names_api_model(exchange, table) ? "" : name;
}

// During an update, the previous version may have another prefix, or be no application at all.
void answer_with_application(const Router& router, const std::shared_ptr<Exchange>& exchange,
                             const Served& served) {
  Host& current = *served.versions.front().host;
  Host& chosen = *served.any().host;
  const std::string& prefix = current.deployment().route_prefix;
  relay_over_link(router, exchange, chosen.deployment().route_prefix == prefix ? chosen : current,
                  exchange->path().substr(prefix == "/" ? 0 : prefix.size()));
}

}  // namespace

bool Router::is_health_check(const Exchange& exchange) const {
  if (exchange.method() != "GET" && exchange.method() != "HEAD") return false;
  std::string_view path = exchange.path();
  if (path == "/v2/health/live" || path == "/v2/health/ready") return true;
  if (!application_for(exchange, *table_()).empty()) return false;
  if (path == "/health") return !has_handler(*table_(), "health");
  if (!path.starts_with("/v2/models/") || !path.ends_with("/ready")) return false;
  ModelPath parts = ModelPath::parse(path.substr(kModels.size()));
  return parts.action == "ready" && !parts.has_more;
}

void Router::answer(const std::shared_ptr<Exchange>& exchange) const {
  std::shared_ptr<const Table> table = table_();
  std::string_view path = exchange->path();
  try {
    if (std::string application = application_for(*exchange, *table); !application.empty()) {
      answer_with_application(*this, exchange, *find_served(*table, application));
    } else if (path.starts_with("/v2/models/")) {
      answer_for_model(*this, exchange, *table, path.substr(kModels.size()));
    } else if (path.starts_with("/v2/repository/")) {
      answer_for_repository(*exchange, *table, path.substr(kRepository.size()));
    } else if (path.starts_with("/v2/systemsharedmemory/") || path.starts_with("/v2/cudasharedmemory/")) {
      throw BadRequest("shared memory is not supported; send the tensors in the request", 404);
    } else if (path == "/v2" || path == "/v2/") {
      exchange->send_json(200, server_json());
    } else if (path == "/v2/health/live") {
      exchange->send_json(200, R"({"live":true})");
    } else if (path == "/v2/health/ready") {
      bool is_ready = table->is_ready();
      exchange->send_json(is_ready ? 200 : 400, is_ready ? R"({"ready":true})" : R"({"ready":false})");
    } else if (path == "/health" && !has_handler(*table, "health")) {
      exchange->send_json(table->is_ready() ? 200 : 503, "");
    } else if (!answer_library_route(*this, exchange, *table) && !answer_api(*this, exchange, *table)) {
      answer_plainly(*this, exchange, *table);
    }
  } catch (const BadRequest& wrong) {
    if (wrong.allowed_methods != nullptr) exchange->add_header("Allow", wrong.allowed_methods);
    send_refusal(*exchange, {{}, wrong.status, wrong.what()});
  } catch (const std::exception& failure) {
    exchange->send_json(500, error_json(failure.what()));
  }
}

}  // namespace troupe::serve
