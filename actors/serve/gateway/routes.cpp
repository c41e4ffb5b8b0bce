#include "actors/serve/gateway/routes.h"

#include <fmt/core.h>

#include <optional>
#include <random>

#include "actors/serve/gateway/descriptions.h"
#include "actors/serve/gateway/room.h"
#include "actors/serve/protocol/infer.h"
#include "actors/serve/protocol/text.h"

namespace troupe::serve {
namespace {

constinit Room room_for_bodies(std::size_t{1} << 30);
constinit Room room_for_shadows(std::size_t{256} << 20);  // their own: no client is refused for them

// The path's next part, decoded where it has to be; "" at its end.
std::string next_part(std::string_view& path) {
  path.remove_prefix(std::min<std::size_t>(path.empty() ? 0 : 1, path.size()));
  std::string_view part = path.substr(0, path.find('/'));
  path.remove_prefix(part.size());
  return part.find('%') == part.npos ? std::string(part) : decode_url(part);
}

struct Target {
  std::string model, version, action;
  const Served* served = nullptr;
  const Served::Version* chosen = nullptr;
};

// "/M[/versions/V][/ACTION]"
Target find_target(const Table& table, std::string_view path) {
  Target out;
  out.model = next_part(path);
  out.action = next_part(path);
  if (out.action == "versions") {
    out.version = next_part(path);
    out.action = next_part(path);
  }
  if (!path.empty() && path != "/") throw BadRequest("no such route", 404);
  out.served = table.find(out.model);
  if (out.served == nullptr && table.failed.count(out.model) > 0)
    throw BadRequest(
        fmt::format("model '{}' failed to load on this node; see `troupe serve status`", out.model), 503);
  if (out.served == nullptr && (!table.is_told || table.coming.count(out.model) > 0))
    throw BadRequest(fmt::format("model '{}' is loading; retry later", out.model), 503);
  if (out.served == nullptr)
    throw BadRequest("Request for unknown model: '" + out.model + "' is not found", 404);
  out.chosen = out.version.empty() ? &out.served->any() : out.served->numbered(out.version);
  if (out.chosen == nullptr)
    throw BadRequest(
        "Request for unknown model: '" + out.model + "' version " + out.version + " is not found", 404);
  return out;
}

void expect_method(const HttpRequest& request, std::string_view method) {
  if (request.method() != method && !(method == "GET" && request.method() == "HEAD"))
    throw BadRequest(fmt::format("the method must be {} for this route, got {}", method, request.method()),
                     405);
}

void send_refusal(HttpReply& reply, const Outcome& outcome) {
  if (outcome.status == 429 || outcome.status == 503)
    reply.send(outcome.status, error_json(outcome.why), "application/json", {{"Retry-After", "1"}});
  else
    reply.send(outcome.status, error_json(outcome.why));
}

void send_answer(HttpReply& reply, const InferRequest& request, const Outcome& outcome,
                 const std::string& model, std::uint32_t version) {
  if (outcome.status != 200) return send_refusal(reply, outcome);
  try {
    InferAnswer answer = write_answer(request, outcome.outputs, model, version);
    if (!answer.header) return reply.send(200, answer.body);
    std::string header = std::to_string(*answer.header);
    reply.send(200, answer.body, "application/octet-stream", {{"Inference-Header-Content-Length", header}});
  } catch (const BadRequest& wrong) {
    reply.send(wrong.status, error_json(wrong.what()));
  }
}

// Copies for versions that are only tried. What becomes of them is in their counts.
void ask_shadows(const Served& served, const InferRequest& asked, const std::string& model,
                 std::size_t bytes) {
  thread_local std::minstd_rand random{std::random_device()()};
  for (const auto& shadow : served.shadows) {
    if (random() % 100 >= shadow.percent || shadow.host->is_full()) continue;
    InferRequest copy = asked;
    try {
      match(copy, shadow.host->signature(), model);
      auto room = std::make_shared<Room::Share>(room_for_shadows.take(bytes));
      shadow.host->predict(std::move(copy.inputs), UINT64_MAX, {}, {}, [room](const Outcome&) {});
    } catch (const BadRequest&) {
      shadow.host->count_failure();
    }
  }
}

// A client's W3C traceparent is taken over: the span bears it, and its flag "sampled" decides.
telemetry::Span span_of(const HttpRequest& request) {
  if (!telemetry::is_recording()) return {};
  std::string parent(request.header("traceparent"));
  char trace[33], from[17];
  unsigned flags = 0;
  bool has_parent = parent.size() == 55 &&
                    std::sscanf(parent.c_str(), "00-%32[0-9a-f]-%16[0-9a-f]-%2x", trace, from, &flags) == 3;
  if (has_parent && (flags & 1) == 0) return {};
  telemetry::Span out(request.path(), "request", has_parent);
  if (out) out.describe("request " + request.id() + (has_parent ? ", traceparent " + parent : ""));
  return out;
}

void infer(const Target& target, const HttpRequest& request, HttpReply& reply) {
  expect_method(request, "POST");
  Host* host = target.chosen->host.get();
  if (host->is_full()) {
    host->count_failure();
    return send_refusal(reply, {{}, 429, fmt::format("the request queue of {} is full", target.model)});
  }
  InferRequest asked;
  Room::Share room;
  const std::size_t bytes = request.body().size();
  try {
    room = room_for_bodies.take(bytes);
    asked = read_infer(request.body(), request.header("inference-header-content-length"), host->signature());
    match(asked, host->signature(), target.model);
  } catch (const BadRequest& wrong) {
    host->traffic().count(wrong.status);
    throw;
  }
  // Kept by whoever answers: the request is gone by then.
  struct Call {
    InferRequest asked;
    HttpReply reply;
    std::string model;
    std::shared_ptr<Host> host;
    telemetry::Span span;
    Room::Share room;
  };
  std::optional<InferRequest> copy;
  if (!target.served->shadows.empty()) copy = asked;
  Values inputs = std::move(asked.inputs);
  std::uint64_t priority = asked.priority;
  std::chrono::microseconds timeout(std::min<std::uint64_t>(asked.timeout, INT32_MAX));
  auto call = std::make_shared<Call>(Call{std::move(asked), std::move(reply), target.model,
                                          target.chosen->host, span_of(request), std::move(room)});
  // The second function keeps the call for the first.
  host->predict(
      std::move(inputs), priority, timeout, [&kept = call->reply] { return kept.is_unwanted(); },
      [call, number = target.chosen->number](const Outcome& outcome) {
        send_answer(call->reply, call->asked, outcome, call->model, number);
      });
  if (copy) ask_shadows(*target.served, *copy, target.model, bytes);
}

// As server-sent events; an error comes as one too, since the status has been sent.
void generate(const Target& target, const HttpRequest& request, HttpReply& reply, bool is_stream) {
  expect_method(request, "POST");
  std::string asked = check_json(request.body());
  struct Call {
    std::optional<HttpReply> reply;
    std::optional<HttpStream> stream;
    std::string model, version, text;
    std::shared_ptr<Host> host;
    telemetry::Span span;
    Room::Share room;
  };
  auto call = std::make_shared<Call>(
      Call{.span = span_of(request), .room = room_for_bodies.take(request.body().size())});
  call->reply = std::move(reply);
  call->host = target.chosen->host;
  call->model = target.model;
  call->version = std::to_string(target.chosen->number);
  auto on_piece = [call, is_stream](const std::string& piece) {
    if (!is_stream) {
      call->text += text_output(piece);
      return !call->reply->is_unwanted();
    }
    if (!call->stream) call->stream = std::exchange(call->reply, {})->stream();
    return call->stream->write("data: " + with_model(piece, call->model, call->version) + "\n\n");
  };
  auto on_outcome = [call, is_stream](const Outcome& outcome) {
    if (is_stream && !call->stream && outcome.status == 200) call->stream = call->reply->stream();
    if (call->stream) {
      if (outcome.status != 200) call->stream->write("data: " + error_json(outcome.why) + "\n\n");
      call->stream.reset();
    } else if (outcome.status == 200) {
      std::string piece = "{\"text_output\":";
      append_json(piece, call->text);
      call->reply->send(200, with_model(piece + "}", call->model, call->version));
    } else {
      send_refusal(*call->reply, outcome);
    }
  };
  target.chosen->host->generate(
      asked, on_piece, [call] { return call->reply->is_unwanted(); }, on_outcome);
}

// "/M[/…]"
void answer_plainly(const Table& table, const HttpRequest& request, HttpReply& reply) {
  std::string_view rest = request.path();
  std::string name = next_part(rest);
  if (table.is_told && table.find(name) == nullptr && table.coming.count(name) == 0)
    throw BadRequest("no such route; see /v2 for server metadata", 404);
  const auto host = find_target(table, "/" + encode_url(name)).chosen->host;
  auto room = room_for_bodies.take(request.body().size());
  Request asked{std::string(request.method()), rest.empty() ? "/" : decode_url(rest),
                std::string(request.query()), std::string(request.header("content-type")), request.body()};
  struct Call {
    HttpReply reply;
    Response response;
    std::shared_ptr<Host> host;
    telemetry::Span span;
    Room::Share room;
  };
  auto call = std::make_shared<Call>(Call{std::move(reply), {}, host, span_of(request), std::move(room)});
  host->handle(
      std::move(asked), call->response, [call] { return call->reply.is_unwanted(); },
      [call](const Outcome& outcome) {
        if (outcome.status != 200) return send_refusal(call->reply, outcome);
        call->reply.send(call->response.status, call->response.body, call->response.type);
      });
}

void answer_for_model(const Table& table, std::string_view path, const HttpRequest& request,
                      HttpReply& reply) {
  if (path == "/stats" && table.find("stats") == nullptr)
    return reply.send(200, statistics_json(table, "", ""));
  Target target = find_target(table, path);
  if (target.action == "infer") return infer(target, request, reply);
  if (target.action == "generate" || target.action == "generate_stream")
    return generate(target, request, reply, target.action == "generate_stream");
  expect_method(request, "GET");
  if (target.action.empty())
    reply.send(200, model_json(target.model, *target.served, *target.chosen->host));
  else if (target.action == "ready")
    reply.send(target.chosen->host->is_ready() ? 200 : 400, "", "");
  else if (target.action == "config")
    reply.send(200, config_json(target.model, *target.chosen->host));
  else if (target.action == "stats")
    reply.send(200, statistics_json(table, target.model, target.version));
  else
    throw BadRequest(fmt::format("unknown model endpoint '{}'", target.action), 404);
}

void answer_for_repository(const Table& table, std::string_view path, const HttpRequest& request,
                           HttpReply& reply) {
  expect_method(request, "POST");
  if (path == "/index") return reply.send(200, index_json(table, asks_for_ready(request.body())));
  std::string_view rest = path;
  std::string models = next_part(rest);
  std::string model = next_part(rest);
  std::string action = next_part(rest);
  if (models != "models" || (action != "load" && action != "unload")) throw BadRequest("no such route", 404);
  if (action == "load" && table.find(model) != nullptr) return reply.send(200, "");
  throw BadRequest(
      fmt::format("failed to {} '{}': use `troupe serve` to deploy and remove models", action, model));
}

}  // namespace

void answer(const std::shared_ptr<const Table>& table, const HttpRequest& request, HttpReply reply) {
  constexpr std::string_view kModels = "/v2/models", kRepository = "/v2/repository";
  std::string_view path = request.path();
  try {
    if (path.substr(0, kModels.size() + 1) == "/v2/models/")
      answer_for_model(*table, path.substr(kModels.size()), request, reply);
    else if (path.substr(0, kRepository.size() + 1) == "/v2/repository/")
      answer_for_repository(*table, path.substr(kRepository.size()), request, reply);
    else if (path == "/v2" || path == "/v2/")
      reply.send(200, server_json());
    else if (path == "/v2/health/live" || path == "/v2/health/ready")
      reply.send(path == "/v2/health/live" || table->is_ready() ? 200 : 400, "", "");
    else
      answer_plainly(*table, request, reply);
  } catch (const BadRequest& wrong) {
    send_refusal(reply, {{}, wrong.status, wrong.what()});
  } catch (const std::exception& failure) {
    reply.send(500, error_json(failure.what()));
  }
}

}  // namespace troupe::serve
