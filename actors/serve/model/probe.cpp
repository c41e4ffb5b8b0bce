#include "actors/serve/model/probe.h"

#include <fmt/core.h>

#include <nlohmann/json.hpp>

#include "actors/serve/protocol/infer.h"
#include "actors/serve/protocol/plain.h"
#include "actors/serve/protocol/text.h"
#include "core/text/strings.h"
#include "troupe/http.h"

namespace troupe::serve {
namespace {

Request read_plain_request(const nlohmann::json& fields) {
  Request out{fields.contains("body") ? "POST" : "GET", "/", "", "", ""};
  for (const auto& [name, value] : fields.items()) {
    std::string text = value.is_string() ? value.get<std::string>() : value.dump();
    if (name == "method") {
      out.method = text;
    } else if (name == "path") {
      out.path = text;
    } else if (name == "query") {
      out.query = text;
    } else if (name == "type") {
      out.type = text;
    } else if (name == "body") {
      out.body = text;
    } else if (name == "headers" && value.is_object()) {
      for (const auto& [header, content] : value.items()) {
        out.headers.emplace_back(text::lowercase(header),
                                 content.is_string() ? content.get<std::string>() : content.dump());
      }
    } else {
      throw BadRequest(fmt::format(
          "a request must have the key inputs, the key text_input, or only the keys method, path, query, "
          "type, headers and body, got \"{}\"",
          name));
    }
  }
  return out;
}

Probe read_unmatched(const std::string& json, const Signature& signature, InferRequest& request) {
  // Only the top level is kept. The tensors may be large, and may contain NaN, which this parser refuses.
  auto top = nlohmann::json::parse(json, [](int depth, auto, const auto&) { return depth <= 1; }, false);
  if (top.is_object() && top.contains("text_input")) return {{}, check_json(json)};
  if (top.is_object() && !top.contains("inputs"))
    return {to_values(read_plain_request(nlohmann::json::parse(check_depth(json))))};
  std::string padded = json;
  padded.reserve(json.size() + kHttpPadding);
  request = read_infer(padded, "", signature);
  return {};
}

template <class Target>
Values send_to(Target& target, const Probe& probe, std::chrono::milliseconds max_generation) {
  constexpr std::size_t kMaxQuoted = 200;
  if (probe.route() == Route::infer) return target.predict(probe.inputs);
  if (probe.route() == Route::generate) {
    auto end = std::chrono::steady_clock::now() + max_generation;
    target.generate(probe.prompt,
                    [end](const std::string&) { return std::chrono::steady_clock::now() < end; });
  } else if (Response response = to_response(target.predict(probe.inputs)); response.status >= 400) {
    throw BadRequest(fmt::format("status {}: {}", response.status, response.body.substr(0, kMaxQuoted)),
                     response.status);
  }
  return {};
}

}  // namespace

Route Probe::route() const {
  if (!prompt.empty()) return Route::generate;
  return is_plain(inputs) ? Route::plain : Route::infer;
}

Probe read_probe(const std::string& json, const Signature& signature) {
  InferRequest request;
  Probe probe = read_unmatched(json, signature, request);
  if (probe.route() != Route::infer) return probe;
  match(request, signature, "being deployed");
  return {std::move(request.inputs)};
}

void check_probe(const std::string& json) {
  Signature any;
  any.takes_parameters = true;
  any.is_informational = true;
  (void)read_probe(json, any);
}

Values send_probe(Model& model, const Probe& probe, std::chrono::milliseconds max_generation) {
  return send_to(model, probe, max_generation);
}

void warm_up_worker(Worker& worker, const WarmupOptions& options, std::chrono::milliseconds max_generation) {
  for (const std::string& request : options.requests)
    send_to(worker, read_probe(request, worker.signature()), max_generation);
  if (!options.needs_zeros(worker.signature())) return;
  try {
    worker.predict(zeros_for(worker.signature()));
  } catch (const std::exception&) {
    if (worker.has_ended()) throw;
  }
}

}  // namespace troupe::serve
