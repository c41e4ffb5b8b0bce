#include "actors/serve/gateway/listeners.h"

#include <algorithm>
#include <future>

#include "actors/serve/gateway/listening.h"
#include "actors/serve/openai/errors.h"
#include "actors/serve/openai/request.h"
#include "actors/serve/protocol/infer.h"

namespace troupe::serve {
namespace {

constexpr auto kListenInterval = std::chrono::milliseconds(200);
constexpr auto kKeyFileInterval = std::chrono::seconds(1);

// Returns the header that has a valid key, or an empty string. Anthropic's clients send theirs in x-api-key,
// and so do the clients of an application that needs Authorization for itself.
template <class Message>
std::string_view header_with_key(const Message& request, const KeyRing& keys) {
  if (!keys.is_required()) return "";
  if (keys.admits(std::string(request.header("authorization")))) return "authorization";
  return keys.admits("Bearer " + std::string(request.header("x-api-key"))) ? "x-api-key" : "";
}

class HttpExchange final : public Exchange {
 public:
  HttpExchange(const HttpRequest& request, HttpReply reply, std::string_view key_header)
      : request_(request), reply_(std::move(reply)), key_header_(key_header) {}

  std::string_view method() const override { return request_.method(); }
  std::string_view path() const override { return request_.path(); }
  std::string_view query() const override { return request_.query(); }
  std::string_view header(std::string_view name) const override { return request_.header(name); }
  const std::string& body() const override { return request_.body(); }
  std::string_view id() const override { return request_.id(); }
  std::string_view client() const override { return reply_.client(); }
  bool is_unwanted() const override { return reply_.is_unwanted(); }
  HttpReply* http_reply() override { return &reply_; }

  std::string_view api_key() const override {
    std::string_view value = key_header_.empty() ? "" : header(key_header_);
    return value.substr(value.find(' ') + 1);
  }

  // The body has been decoded, so the headers about its encoding no longer apply.
  std::vector<std::pair<std::string_view, std::string_view>> headers() const override {
    auto all = request_.headers();
    std::erase_if(all, [&](const auto& header) {
      auto is = [&](const char* name) { return equals_ignoring_case(header.first, name); };
      return is("content-encoding") || is("transfer-encoding") ||
             equals_ignoring_case(header.first, key_header_);
    });
    return all;
  }

  void add_header(std::string_view name, std::string_view value) override { reply_.add_header(name, value); }
  void send(int status, std::string_view body, std::string_view type) override {
    reply_.send(status, body, type);
  }

 private:
  const HttpRequest& request_;
  HttpReply reply_;
  std::string_view key_header_;  // A model does not see it.
};

}  // namespace

Listeners::Listeners(GatewayOptions options, const Router& router)
    : options_(std::move(options)), router_(router), keys_(options_.keys), thread_([this] { run(); }) {}

Listeners::~Listeners() { drain({}); }

void Listeners::run() {
  std::unique_lock lock(mutex_);
  while (!ends_ && port_ == 0) {
    lock.unlock();
    std::string failure = start_servers();
    lock.lock();
    failure_ = failure;
    if (failure.empty())
      port_ = http_->port();
    else
      changed_.wait_for(lock, kListenInterval, [this] { return ends_; });
  }
  while (keys_.is_required() && !changed_.wait_for(lock, kKeyFileInterval, [this] { return ends_; })) {
    lock.unlock();
    keys_.reload();
    lock.lock();
  }
}

std::string Listeners::start_servers() {
  if (!http_) {
    HttpOptions http;
    http.host = options_.host;
    http.port = options_.port;
    http.certificate = options_.certificate;
    http.certificate_key = options_.certificate_key;
    http.access_log = options_.access_log;
    http.threads = http_threads(options_.host, std::thread::hardware_concurrency());
    http.format_error = [](std::string_view path, int status, const std::string& why) {
      return is_openai_path(path) ? ApiError{status, why}.to_json() : "";
    };
    auto server = HttpServer::start(
        http, [this](const HttpRequest& request, HttpReply reply) { on_http(request, std::move(reply)); });
    if (!server) return server.error().message;
    http_ = std::move(*server);
  }
  if (options_.grpc_port == 0) return "";
  std::string failure;
  grpc_ = start_grpc_server(
      {options_.host, options_.grpc_port, options_.certificate, options_.certificate_key},
      [this](const std::shared_ptr<Exchange>& exchange) {
        if (admit(*exchange)) router_.answer(exchange);
      },
      failure);
  return failure;
}

void Listeners::drain(std::chrono::milliseconds limit) {
  std::lock_guard once(draining_);
  if (!thread_.joinable()) return;
  {
    std::lock_guard lock(mutex_);
    ends_ = true;
  }
  changed_.notify_all();
  thread_.join();
  {
    std::lock_guard lock(mutex_);
    port_ = 0;
    failure_ = "the gateway is shutting down";
  }
  std::future<void> grpc;
  if (grpc_) grpc = std::async(std::launch::async, [&] { grpc_->drain(limit); });
  if (http_) http_->drain(limit);
}

void Listeners::describe(GatewayView& view) const {
  view.keys = keys_.deployed();
  std::lock_guard lock(mutex_);
  view.failure = failure_;
  if (port_ == 0) return;
  view.address =
      (options_.certificate.empty() ? "http://" : "https://") + options_.host + ":" + std::to_string(port_);
  if (options_.grpc_port != 0) view.grpc_address = options_.host + ":" + std::to_string(options_.grpc_port);
}

bool Listeners::admit(Exchange& exchange) const {
  if (!keys_.is_required() || !header_with_key(exchange, keys_).empty() || router_.is_health_check(exchange))
    return true;
  exchange.add_header("WWW-Authenticate", "Bearer");
  ApiError error{401, "this server requires an API key: send Authorization: Bearer KEY", "",
                 "invalid_api_key"};
  if (exchange.header("authorization").starts_with("Bearer "))
    error.message = "the API key is not valid for this server";
  exchange.send_json(401, is_openai_path(exchange.path()) ? error.to_json() : error_json(error.message));
  return false;
}

// Returns whether the request was a preflight request, which browsers send without the key.
bool Listeners::answer_cors(const HttpRequest& request, HttpReply& reply) const {
  reply.add_header("Vary", "Origin");
  std::string_view origin = request.header("origin");
  auto allows = [&](const std::string& allowed) {
    return allowed == "*" || equals_ignoring_case(allowed, origin);
  };
  if (origin.empty() || std::ranges::none_of(options_.cors_origins, allows)) return false;
  reply.add_header("Access-Control-Allow-Origin", origin);
  std::string_view method = request.header("access-control-request-method");
  if (request.method() != "OPTIONS" || method.empty()) {
    reply.add_header("Access-Control-Expose-Headers", "*");
    return false;
  }
  reply.send(204, "", "",
             {{"Access-Control-Allow-Methods", method},
              {"Access-Control-Allow-Headers", request.header("access-control-request-headers")},
              {"Access-Control-Max-Age", "600"}});
  return true;
}

void Listeners::on_http(const HttpRequest& request, HttpReply reply) const {
  if (!options_.cors_origins.empty() && answer_cors(request, reply)) return;
  auto exchange = std::make_shared<HttpExchange>(request, std::move(reply), header_with_key(request, keys_));
  if (!admit(*exchange)) return;
  // An API key stands in for the cluster's token.
  if (request.path() == "/metrics")
    return telemetry::answer_scrape(request, *exchange->http_reply(), keys_.is_required());
  router_.answer(exchange);
}

}  // namespace troupe::serve
