#include "actors/serve/gateway/judge.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <nlohmann/json.hpp>
#include <span>

#include "actors/serve/gateway/stored_request.h"
#include "core/text/strings.h"

namespace troupe::serve {
namespace {

using Texts = std::span<const std::string>;

Verdict judge_failure(std::string reason) { return {Verdict::Kind::failed, std::move(reason)}; }

std::string judge_request(const Question& question, Texts texts) {
  using Json = nlohmann::json;
  constexpr int kMaxAnswerTokens = 20;
  if (!question.options.allow.empty()) {
    Json message = {{"role", "user"}, {"content", texts.front()}};
    return text::dump_json(Json{{"model", question.options.judge},
                                {"messages", Json::array({message})},
                                {"temperature", 0},
                                {"max_tokens", kMaxAnswerTokens}});
  }
  Json input = {{"name", "text"},
                {"datatype", "BYTES"},
                {"shape", Json::array({texts.size()})},
                {"data", std::vector(texts.begin(), texts.end())}};
  Json parameters = {{"part", question.part}};
  if (!question.options.labels.empty()) parameters = {{"truncation", false}, {"list_labels", true}};
  return text::dump_json(Json{{"inputs", Json::array({input})}, {"parameters", parameters}});
}

// Returns the flat data, or an empty array.
nlohmann::json judge_output(const nlohmann::json& response, const char* name) {
  for (const nlohmann::json& output : response.at("outputs"))
    if (output.at("name") == name) return output.at("data");
  return nlohmann::json::array();
}

Verdict read_flags(const nlohmann::json& response, Texts texts) {
  nlohmann::json flags = judge_output(response, "flagged");
  if (flags.size() != texts.size() || !flags.front().is_boolean()) {
    return judge_failure(
        "it must have the output `flagged` with one BOOL for each text, unless the filter has `labels` or "
        "`allow`");
  }
  for (std::size_t row = 0; row < texts.size(); ++row)
    if (flags[row].get<bool>()) return {Verdict::Kind::flagged, "flagged", texts[row]};
  return {};
}

Verdict read_scores(const nlohmann::json& response, Texts texts, const FilterOptions& options) {
  nlohmann::json scores = judge_output(response, "scores");
  std::vector<std::string> names = judge_output(response, "labels");
  if (names.empty() || names.size() != scores.size() || names.size() % texts.size() != 0)
    return judge_failure("it must have the outputs `labels` and `scores`, each with one row for each text");
  const std::size_t width = names.size() / texts.size();
  for (const std::string& label : options.labels) {
    if (std::ranges::count(names, label) > 0) continue;
    return judge_failure(fmt::format("filter.labels must be among its labels ({}), got {}",
                                     fmt::join(std::span(names).first(width), ", "), label));
  }
  for (std::size_t i = 0; i < names.size(); ++i) {
    auto score = scores[i].get<double>();  // It throws for NaN, which is null.
    if (score >= options.threshold && std::ranges::count(options.labels, names[i]) > 0)
      return {Verdict::Kind::flagged, fmt::format("{} {:.3f}", names[i], score), texts[i / width]};
  }
  return {};
}

Verdict read_answer(const nlohmann::json& response, Texts texts, const FilterOptions& options) {
  std::string answer = response.at("choices").at(0).at("message").at("content");
  std::string lower = text::lowercase(answer);
  lower.erase(0, lower.find_first_not_of(" \t\r\n"));
  if (lower.empty()) return judge_failure("its answer is empty");
  for (const std::string& word : options.allow) {
    if (lower.starts_with(text::lowercase(word)) &&
        std::isalnum(static_cast<unsigned char>(lower[word.size()])) == 0)
      return {};
  }
  return {Verdict::Kind::flagged, answer, texts.front()};
}

// One request for the texts from `first` on. If they pass, it sends the request for the next ones.
class JudgeRequest final : public StoredRequest {
 public:
  static void start(const std::shared_ptr<const Question>& question, std::size_t first) {
    if (first == question->texts.size()) return question->on_verdict({});
    std::size_t rows = question->options.allow.empty() ? question->max_rows : 1;
    Texts texts = Texts(question->texts).subspan(first, std::min(rows, question->texts.size() - first));
    question->router->answer(std::make_shared<JudgeRequest>(question, texts, first + texts.size()));
  }

  JudgeRequest(std::shared_ptr<const Question> question, Texts texts, std::size_t next)
      : StoredRequest(*question->origin,
                      question->options.allow.empty()
                          ? "/v2/models/" + encode_url(question->options.judge) + "/infer"
                          : "/v1/chat/completions",
                      judge_request(*question, texts)),
        question_(std::move(question)),
        texts_(texts),
        next_(next) {}

  bool is_unwanted() const override { return question_->origin->is_unwanted(); }
  void add_header(std::string_view, std::string_view) override {}
  void send(int status, std::string_view body, std::string_view) override {
    Verdict verdict = status == 200 ? read(body) : judge_failure(fmt::format("status {}: {}", status, body));
    if (verdict.kind == Verdict::Kind::passed) return start(question_, next_);
    question_->on_verdict(verdict);
  }

 private:
  Verdict read(std::string_view body) const try {
    auto response = nlohmann::json::parse(body);
    const FilterOptions& options = question_->options;
    if (!options.allow.empty()) return read_answer(response, texts_, options);
    return options.labels.empty() ? read_flags(response, texts_) : read_scores(response, texts_, options);
  } catch (const nlohmann::json::exception& wrong) {
    return judge_failure(fmt::format("its response is not a verdict: {}", wrong.what()));
  }

  const std::shared_ptr<const Question> question_;
  const Texts texts_;
  const std::size_t next_;
};

}  // namespace

void ask_judge(Question question) {
  JudgeRequest::start(std::make_shared<const Question>(std::move(question)), 0);
}

bool is_for_judge(const Exchange& exchange) {
  return dynamic_cast<const JudgeRequest*>(&exchange) != nullptr;
}

}  // namespace troupe::serve
