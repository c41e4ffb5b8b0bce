#include "actors/finetune/run/run_tokenizer.h"

#include "actors/data/bridge/python_worker.h"
#include "actors/finetune/config.h"
#include "actors/support/checked.h"

namespace troupe::finetune {
namespace {

Json call_python(const char* operation, Json request, const Json& more = Json::object()) {
  request.update(more);
  return data::PythonWorker::shared().call(operation, request).fields;
}

}  // namespace

RunTokenizer::RunTokenizer(const std::string& directory) : request_{{"tokenizer", directory}} {
  const Json description = call_python("describe_model", request_, {{"sample", ""}});
  request_["fingerprint"] = description.at("fingerprint");
  size_ = description.at("vocab_size");
  for (const Json& token : description.at("added_tokens")) added_tokens_[token.at(0)] = token.at(1);
}

std::int64_t RunTokenizer::id_of(const std::string& token, const char* key) const {
  const Json id = call_python("find_token", request_, {{"token", token}}).at("id");
  if (id.is_null())
    throw_invalid("{} must list tokens of the tokenizer, got {}; add_tokens adds new ones", key,
                  Json(token).dump());
  return id;
}

std::vector<std::string> RunTokenizer::decode(const train::detail::TokenLists& lists) const {
  return call_python("decode_model", request_, {{"ids", lists}}).at("texts");
}

std::string choose_tokenizer(const Config& config, const BaseModel& base, const std::string& eos) {
  namespace fs = std::filesystem;
  std::string adapter = initial_adapter(config);
  bool is_from_adapter = !adapter.empty() && fs::exists(fs::path(adapter) / "tokenizer_config.json");
  if (!is_from_adapter && config.add_tokens.empty()) return base.directory;
  return call_python("save_tokenizer",
                     {{"tokenizer", is_from_adapter ? fs::absolute(adapter).string() : base.directory},
                      {"tokens", config.add_tokens},
                      {"chat_template", config.data.chat_template},
                      {"eos", eos},
                      {"parent", (fs::path(config.output) / "base").string()}})
      .at("directory");
}

}  // namespace troupe::finetune
