#include "tools/troupe/dashboard/dashboard.h"

#include <ctime>

#include "core/telemetry/scrape.h"
#include "tools/troupe/dashboard/answers.h"
#include "tools/troupe/dashboard/job_page.h"
#include "tools/troupe/dashboard/rows.h"
#include "tools/troupe/observe/questions.h"

namespace troupe::tools {
namespace {

using nlohmann::json;

constexpr const char* kText = "text/plain; charset=utf-8";
constexpr std::uint32_t kLines = 1000;
// Nothing comes from elsewhere, and no other page may hold this one.
constexpr HttpField kOwnOnly = {"Content-Security-Policy",
                                "default-src 'self'; img-src 'self' data:; frame-ancestors 'none'"};
constexpr HttpField kNoStore = {"Cache-Control", "no-store"};
constexpr HttpField kNoReferrer = {"Referrer-Policy", "no-referrer"};

std::int64_t now() { return std::time(nullptr); }

std::string to_text(const json& value) { return value.dump(-1, ' ', false, json::error_handler_t::replace); }

const char* type_of(std::string_view file) {
  if (file.ends_with(".js")) return "text/javascript; charset=utf-8";
  return file.ends_with(".css") ? "text/css; charset=utf-8" : "text/html; charset=utf-8";
}

// What answers later is copied with the functions that do it.
using Later = std::shared_ptr<HttpReply>;
Later later(HttpReply reply) { return std::make_shared<HttpReply>(std::move(reply)); }

std::function<void(const std::string&)> refusal(const Later& reply) {
  return [reply](const std::string& why) { reply->send(503, to_text({{"error", why}})); };
}

void send_job(HeadClient& client, const std::string& id, HttpReply& reply) {
  try {
    reply.send(200, answer_job(client, id), "application/json", {kNoStore});
  } catch (const std::runtime_error& failure) {
    const auto* from_head = dynamic_cast<const HeadFailed*>(&failure);
    if (from_head != nullptr && from_head->kind != ErrorKind::not_found) throw;
    reply.send(404, to_text({{"error", failure.what()}}), "application/json", {kNoStore});
  }
}

void send_log(HeadClient& client, const std::string& target, bool is_download, HttpReply& reply) {
  std::optional<std::string> log = read_batch_log(client, target, is_download);
  if (!log) {
    auto request = client.admin().logsRequest();
    request.setTarget(target);
    request.setLines(kLines);
    try {
      log = client.wait(request.send()).getText().cStr();
    } catch (const HeadFailed& failure) {
      if (failure.is_unreachable() || is_download) throw;
      log = std::string(failure.what()) + "\n";  // For example, the actor no longer exists.
    }
  }
  reply.send(200, *log, kText, {kNoStore, {"X-Content-Type-Options", "nosniff"}});
}

}  // namespace

Dashboard::Dashboard(const Token& token, const std::string& head)
    : token_(token), visitors_(token), watcher_(head), log_watcher_(head), errand_(head, token) {}

Result<std::unique_ptr<Dashboard>> Dashboard::start(std::uint16_t port, const Token& token,
                                                    const std::string& head) {
  std::unique_ptr<Dashboard> out(new Dashboard(token, head));
  HttpOptions options;
  options.port = port;
  options.limits.body = std::size_t{64} << 10;
  options.connections = 1000;
  auto server = HttpServer::start(options, [all = out.get()](const HttpRequest& request, HttpReply reply) {
    all->answer(request, std::move(reply));
  });
  if (!server) return server.error();
  out->server_ = std::move(*server);
  out->cookie_ = "troupe_" + std::to_string(out->port());
  return out;
}

void Dashboard::answer(const HttpRequest& request, HttpReply reply) {
  std::string_view path = request.path();
  if (path == "/metrics") {
    if (!telemetry::admit_scraper(request, reply, token_)) return;
    auto out = later(std::move(reply));
    return watcher_.act(
        [out](HeadClient& client) {
          out->send(200, client.wait(observer(client).metricsRequest().send()).getText().cStr(),
                    telemetry::kMetricsType);
        },
        refusal(out));
  }
  // A browser asks for this on pages that name no icon, such as the login redirect, and logs any error.
  if (path == "/favicon.ico") return reply.send(200, "", "image/x-icon");
  if (path == "/open") return admit(request, std::move(reply));
  if (!visitors_.knows(request.header("Cookie"), cookie_, now()))
    return reply.send(401, "Login required. Run `troupe dashboard` to get a login link.\n", kText,
                      {kNoStore});
  answer_known(request, std::move(reply));
}

void Dashboard::admit(const HttpRequest& request, HttpReply reply) {
  std::string cookie = visitors_.admit(parse_query(request.query())["key"], now());
  if (cookie.empty())
    return reply.send(401,
                      "This link has expired or was already used. Run `troupe dashboard` to get a new one.\n",
                      kText, {kNoStore, kNoReferrer});
  std::string set = cookie_ + "=" + cookie + "; Path=/; Max-Age=604800; HttpOnly; SameSite=Strict";
  // A page of another origin has led here, as far as the browser knows: it would not send the cookie at once.
  reply.send(200, "<!doctype html><meta http-equiv=\"refresh\" content=\"0;url=/\"><title>Troupe</title>",
             "text/html; charset=utf-8", {{"Set-Cookie", set}, kNoStore, kNoReferrer});
}

void Dashboard::answer_known(const HttpRequest& request, HttpReply reply) {
  std::string path(request.path());
  if (request.method() == "POST") return act(request, std::move(reply));
  if (path == "/api/events") {
    // The client asks again by itself when the stream has ended.
    (void)watcher_.follow(reply.stream("text/event-stream", {kNoStore}));
    return;
  }
  if (path.rfind("/api/", 0) != 0) {
    std::string file = path == "/" ? "index.html" : path.substr(1);
    const char* text = page_file(file);
    if (text == nullptr) return reply.send(404, "page not found\n", kText);
    return reply.send(200, text, type_of(file),
                      {kOwnOnly, kNoStore, kNoReferrer, {"X-Content-Type-Options", "nosniff"}});
  }
  auto query = parse_query(request.query());
  auto out = later(std::move(reply));
  if (path == "/api/job")
    return watcher_.act([out, id = query["id"]](HeadClient& client) { send_job(client, id, *out); },
                        refusal(out));
  if (path == "/api/logs")
    return log_watcher_.act([out, target = query["target"], is_download = query.contains("all")](
                                HeadClient& client) { send_log(client, target, is_download, *out); },
                            refusal(out));
  watcher_.act(
      [out, name = path.substr(5), query](HeadClient& client) {
        auto found = answer_page(client, name, query);
        out->send(found ? 200 : 404, found.value_or(R"({"error": "unknown list"})"), "application/json",
                  {kNoStore});
      },
      refusal(out));
}

// Other sites cannot send JSON here, nor the cookie.
void Dashboard::act(const HttpRequest& request, HttpReply reply) {
  std::string path(request.path());
  json asked = json::parse(request.body(), nullptr, false);
  bool is_json = request.header("Content-Type").substr(0, 16) == "application/json";
  if (!is_json || !asked.is_object() || !asked.value("target", json()).is_string())
    return reply.send(400, R"({"error": "send {\"target\": \"…\"} as application/json"})");
  auto out = later(std::move(reply));
  auto done = [out](const std::string& what) { out->send(200, to_text({{"done", what}})); };
  auto target = asked["target"].get<std::string>();
  if ((path == "/api/stop/job" || path == "/api/stop/sweep") && !target.empty() && target[0] != '-')
    return errand_.start(
        {"troupe", path.substr(path.rfind('/') + 1), "stop", target},
        [=](bool is_good, const std::string& said) { is_good ? done(said) : refusal(out)(said); });
  if (path == "/api/hold/job" || path == "/api/release/job")
    return watcher_.act(
        [=](HeadClient& client) { done(set_job_held(client, target, path == "/api/hold/job")); },
        refusal(out));
  if (path == "/api/kill")
    return watcher_.act(
        [=](HeadClient& client) {
          auto kill = client.admin().killRequest();
          kill.setTarget(target);
          done(client.wait(kill.send()).getWhat().cStr());
        },
        refusal(out));
  if (path == "/api/drain" || path == "/api/undrain")
    return watcher_.act(
        [=](HeadClient& client) {
          auto drain = client.admin().drainRequest();
          drain.setNode(target);
          drain.setOn(path == "/api/drain");
          drain.setNoticeMs(-1);
          done(client.wait(drain.send()).getWhat().cStr());
        },
        refusal(out));
  out->send(404, R"({"error": "unknown action"})");
}

}  // namespace troupe::tools
