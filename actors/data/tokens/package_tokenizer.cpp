#include "actors/data/tokens/package_tokenizer.h"

#include <cstring>

#include "actors/data/bridge/python_worker.h"
#include "actors/data/fingerprint/hash.h"
#include "troupe/errors.h"

namespace troupe::data {
namespace {

PythonReply load_in_python(const std::string& digest, const std::string& json) {
  return PythonWorker::shared().call("use_tokenizer_file", {{"action", "load"}, {"digest", digest}}, json);
}

// A restarted Python process must load the tokenizer again.
PythonReply use_in_python(const std::string& digest, const std::string& json, nlohmann::ordered_json request,
                          std::string_view payload = {}) {
  request["digest"] = digest;
  PythonReply reply = PythonWorker::shared().call("use_tokenizer_file", request, payload);
  if (!reply.fields.contains("needs_loading")) return reply;
  (void)load_in_python(digest, json);
  reply = PythonWorker::shared().call("use_tokenizer_file", request, payload);
  if (reply.fields.contains("needs_loading"))
    throw_failure(
        Error(ErrorKind::actor_died, "the Python process died each time that it ran the tokenizer"));
  return reply;
}

}  // namespace

PackageTokenizer::PackageTokenizer(const std::string& json) : json_(json), digest_(Hash().add(json).end()) {
  PythonReply reply = load_in_python(digest_, json_);
  size_ = reply.fields.at("vocab_size");
  for (const auto& token : reply.fields.at("added"))
    added_.push_back({token.at(0), token.at(1), token.at(2)});
}

void PackageTokenizer::encode(std::string_view texts, std::span<std::uint64_t> ends,
                              std::vector<Token>& to) const {
  PythonReply reply = use_in_python(
      digest_, json_, {{"action", "encode"}, {"ends", std::vector(ends.begin(), ends.end())}}, texts);
  std::size_t before = to.size();
  to.resize(before + reply.payload.size() / sizeof(Token));
  if (!reply.payload.empty()) std::memcpy(&to[before], reply.payload.data(), reply.payload.size());
  const auto& token_ends = reply.fields.at("ends");
  for (std::size_t i = 0; i < ends.size(); ++i) ends[i] = before + token_ends.at(i).get<std::uint64_t>();
}

std::string PackageTokenizer::decode(std::span<const Token> tokens) const {
  return use_in_python(digest_, json_,
                       {{"action", "decode"}, {"ids", std::vector(tokens.begin(), tokens.end())}})
      .payload;
}

std::optional<Token> PackageTokenizer::find(std::string_view text) const {
  auto id = use_in_python(digest_, json_, {{"action", "find"}}, text).fields.at("id");
  return id.is_null() ? std::nullopt : std::optional(id.get<Token>());
}

}  // namespace troupe::data
