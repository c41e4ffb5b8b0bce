#include "tools/dashboard/dashboard.h"

#include <fmt/core.h>

#include <cstdlib>
#include <ctime>

#include "actors/sweep/storage/directory.h"
#include "core/telemetry/scrape.h"
#include "core/text/strings.h"
#include "tools/client/observer_queries.h"
#include "tools/client/users.h"
#include "tools/dashboard/job_page.h"
#include "tools/dashboard/lists.h"
#include "tools/dashboard/rows.h"
#include "tools/dashboard/trial_log.h"
#include "troupe/errors.h"

namespace troupe::tools {
namespace {

using nlohmann::json;

constexpr const char* kText = "text/plain; charset=utf-8";
constexpr std::uint32_t kLines = 1000;
// The page loads nothing from other origins, and no other page may embed it.
constexpr HttpField kOwnOnly = {"Content-Security-Policy",
                                "default-src 'self'; img-src 'self' data:; frame-ancestors 'none'"};
constexpr HttpField kNoStore = {"Cache-Control", "no-store"};
constexpr HttpField kNoProxyBuffer = {"X-Accel-Buffering", "no"};
constexpr HttpField kNoReferrer = {"Referrer-Policy", "no-referrer"};

std::int64_t now() { return std::time(nullptr); }

const char* type_of(std::string_view file) {
  if (file.ends_with(".js")) return "text/javascript; charset=utf-8";
  return file.ends_with(".css") ? "text/css; charset=utf-8" : "text/html; charset=utf-8";
}

// A deferred reply is shared by the callbacks that send it.
using Later = std::shared_ptr<HttpReply>;
Later later(HttpReply reply) { return std::make_shared<HttpReply>(std::move(reply)); }

std::function<void(const std::string&)> refusal(const Later& reply) {
  return [reply](const std::string& why) { reply->send(503, text::dump_json<json>({{"error", why}})); };
}

void send_denial(HttpReply& reply, const std::string& why) {
  reply.send(403, text::dump_json<json>({{"error", why}}), "application/json", {kNoStore});
}

void ask_for_login(HttpReply& reply) {
  reply.send(401, "Login required. Run `troupe dashboard` to get a login link.\n", kText, {kNoStore});
}

std::optional<std::string> claim_of_bearer(const HttpRequest& request, const Token& cluster) {
  constexpr std::string_view kBearer = "Bearer ";
  std::string_view shown = request.header("Authorization");
  if (!equals_ignoring_case(shown.substr(0, kBearer.size()), kBearer)) return std::nullopt;
  auto token = Token::parse(shown.substr(kBearer.size()));
  if (!token || *token != (token->claim().empty() ? cluster : cluster.derive(token->claim())))
    return std::nullopt;
  return token->claim();
}

void send_job(HeadClient& client, const std::string& id, HttpReply& reply) {
  try {
    reply.send(200, answer_job(client, id), "application/json", {kNoStore});
  } catch (const Failure& failure) {
    if (failure.kind() != ErrorKind::not_found && failure.kind() != ErrorKind::invalid_argument) throw;
    reply.send(404, text::dump_json<json>({{"error", failure.error().message}}), "application/json",
               {kNoStore});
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
      if (failure.is_unreachable() || failure.kind() == ErrorKind::unauthenticated || is_download) throw;
      log = std::string(failure.what()) + "\n";  // For example, the actor no longer exists.
    }
  }
  reply.send(200, *log, kText, {kNoStore, {"X-Content-Type-Options", "nosniff"}});
}

}  // namespace

// A request of an authenticated user. Copies share the reply.
struct Dashboard::Visit {
  std::string claim;
  Later reply;
  std::string method;
  std::string path;
  std::map<std::string, std::string> query;
  bool is_json = false;
  std::string body;
  bool is_administrator = true;

  // Runs the task with the user's permissions.
  void ask(HeadWorker& worker, HeadWorker::Task task) const {
    auto as_visitor = [claim = claim, reply = reply, task = std::move(task)](HeadClient& client) {
      client.act_as(claim);
      KJ_DEFER(client.act_as(""));
      try {
        task(client);
      } catch (const HeadFailed& failure) {
        if (failure.kind() != ErrorKind::unauthenticated) throw;
        send_denial(*reply, failure.what());
      }
    };
    worker.act(as_visitor, refusal(reply));
  }
  void finish(const std::string& what) const { reply->send(200, text::dump_json<json>({{"done", what}})); }
};

Dashboard::Dashboard(const Token& token, const std::string& head)
    : token_(token), logins_(token), worker_(head), log_worker_(head) {}

Result<std::unique_ptr<Dashboard>> Dashboard::start(HttpOptions options, const Token& token,
                                                    const std::string& head) {
  std::unique_ptr<Dashboard> out(new Dashboard(token, head));
  out->is_encrypted_ = !options.certificate.empty();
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
  // A browser asks for this on pages that name no icon, such as the login redirect, and logs any error.
  if (path == "/favicon.ico") return reply.send(200, "", "image/x-icon");
  if (path == "/open") return admit(request, std::move(reply));
  std::optional<std::string> claim = path == "/metrics"
                                         ? claim_of_bearer(request, token_)
                                         : logins_.identify(request.header("Cookie"), cookie_, now());
  if (!claim && path == "/metrics") return (void)telemetry::admit_scraper(request, reply, token_);
  if (!claim) return ask_for_login(reply);
  Visit visit{*claim,
              later(std::move(reply)),
              std::string(request.method()),
              std::string(path),
              parse_query(request.query()),
              request.header("Content-Type").starts_with("application/json"),
              std::string(request.body())};
  if (claim->empty())
    answer_known(visit);
  else
    confirm(std::move(visit));
}

void Dashboard::confirm(Visit visit) {
  visit.ask(worker_, [this, visit](HeadClient& client) mutable {
    try {
      auto answer = client.wait(users_admin(client).whoAmIRequest().send());
      visit.is_administrator = answer.getUser().getRole() == wire::Role::ADMINISTRATOR;
    } catch (const HeadFailed& failure) {
      if (failure.kind() != ErrorKind::unauthenticated) throw;
      return ask_for_login(*visit.reply);
    }
    answer_known(visit);
  });
}

void Dashboard::admit(const HttpRequest& request, HttpReply reply) {
  std::string cookie = logins_.admit(parse_query(request.query())["key"], now());
  if (cookie.empty())
    return reply.send(401,
                      "This link has expired or was already used. Run `troupe dashboard` to get a new one.\n",
                      kText, {kNoStore, kNoReferrer});
  // Without a path, the cookie applies to the directory of this page, which may be the prefix of a proxy.
  std::string set =
      fmt::format("{}={}; Max-Age={}; HttpOnly; SameSite=Strict", cookie_, cookie, kCookieSeconds);
  if (is_encrypted_) set += "; Secure";
  // After a redirect, the browser would treat the request as cross-site and omit the cookie.
  reply.send(200, "<!doctype html><meta http-equiv=\"refresh\" content=\"0;url=./\"><title>Troupe</title>",
             "text/html; charset=utf-8", {{"Set-Cookie", set}, kNoStore, kNoReferrer});
}

void Dashboard::answer_known(const Visit& visit) {
  const std::string& path = visit.path;
  HttpReply& reply = *visit.reply;
  if (path == "/metrics")
    return visit.ask(worker_, [out = visit.reply](HeadClient& client) {
      out->send(200, client.wait(observer(client).metricsRequest().send()).getText().cStr(),
                telemetry::kMetricsType);
    });
  if (visit.method == "POST") return act(visit);
  if (path == "/api/events") {
    // The client reconnects by itself when the stream ends.
    (void)worker_.follow(reply.stream("text/event-stream", {kNoStore, kNoProxyBuffer}));
    return;
  }
  if (path.starts_with("/api/")) return answer_query(visit);
  std::string file = path == "/" ? "index.html" : path.substr(1);
  const char* text = page_file(file);
  if (text == nullptr) return reply.send(404, "page not found\n", kText);
  reply.send(200, text, type_of(file),
             {kOwnOnly, kNoStore, kNoReferrer, {"X-Content-Type-Options", "nosniff"}});
}

void Dashboard::answer_query(const Visit& visit) {
  const std::string& path = visit.path;
  auto query = visit.query;
  Later out = visit.reply;
  if (path == "/api/job")
    return visit.ask(worker_, [out, id = query["id"]](HeadClient& client) { send_job(client, id, *out); });
  if (path == "/api/logs")
    return visit.ask(log_worker_, [out, target = query["target"], is_download = query.contains("all")](
                                      HeadClient& client) { send_log(client, target, is_download, *out); });
  if (path == "/api/trial_log")
    return visit.ask(
        log_worker_, [out, directory = query["directory"], trial = query["trial"]](HeadClient& client) {
          auto log = read_trial_log(client, directory,
                                    static_cast<std::uint32_t>(std::strtoul(trial.c_str(), nullptr, 10)));
          out->send(200, text::dump_json(log ? json{{"log", *log}} : json{{"error", log.error().message}}),
                    "application/json", {kNoStore});
        });
  visit.ask(worker_, [out, name = path.substr(5), query](HeadClient& client) {
    auto found = answer_page(client, name, query);
    out->send(found ? 200 : 404, found.value_or(R"({"error": "unknown list"})"), "application/json",
              {kNoStore});
  });
}

// A sweep is stopped through its directory, with the head's own file permissions.
void Dashboard::stop_sweep(const Visit& visit, const std::string& directory) {
  if (!visit.is_administrator)
    return send_denial(
        *visit.reply,
        "permission denied: only administrators can stop a sweep here; run `troupe sweep stop DIR`");
  visit.ask(log_worker_, [=](HeadClient&) {
    if (!sweep::ask_to_stop(directory))
      return refusal(visit.reply)("the sweep in " + directory + " is not running");
    visit.finish("stopping the sweep; resume with: " + sweep::resume_command(directory));
  });
}

// Other sites cannot send JSON here, nor the cookie.
void Dashboard::act(const Visit& visit) {
  const std::string& path = visit.path;
  json asked = json::parse(visit.body, nullptr, false);
  if (!visit.is_json || !asked.is_object() || !asked["target"].is_string())
    return visit.reply->send(400, R"({"error": "send {\"target\": \"…\"} as application/json"})");
  auto target = asked["target"].get<std::string>();
  if (path == "/api/stop/sweep" && !target.empty()) return stop_sweep(visit, target);
  if (path == "/api/stop/job")
    return visit.ask(worker_, [=](HeadClient& client) { visit.finish(stop_job(client, target)); });
  if (path == "/api/hold/job" || path == "/api/release/job")
    return visit.ask(worker_, [=](HeadClient& client) {
      visit.finish(set_job_held(client, target, path == "/api/hold/job"));
    });
  if (path == "/api/kill")
    return visit.ask(worker_, [=](HeadClient& client) {
      auto kill = client.admin().killRequest();
      kill.setTarget(target);
      visit.finish(client.wait(kill.send()).getWhat().cStr());
    });
  if (path == "/api/drain" || path == "/api/undrain")
    return visit.ask(worker_, [=](HeadClient& client) {
      auto drain = client.admin().drainRequest();
      drain.setNode(target);
      drain.setOn(path == "/api/drain");
      drain.setNoticeMs(-1);
      visit.finish(client.wait(drain.send()).getWhat().cStr());
    });
  visit.reply->send(404, R"({"error": "unknown action"})");
}

}  // namespace troupe::tools
