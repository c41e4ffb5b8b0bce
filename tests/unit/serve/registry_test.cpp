#include "actors/serve/registry/registry.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <bit>
#include <cmath>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <random>
#include <thread>

#include "actors/serve/registry/format.h"
#include "actors/serve/registry/unused_files.h"
#include "troupe/errors.h"
#include "troupe/serve.h"

namespace troupe::serve {
namespace {

namespace fs = std::filesystem;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class RegistryTest : public ::testing::Test {
 protected:
  RegistryTest() {
    ::setenv("TROUPE_BLOBS", (directory_ / "blobs").c_str(), 1);
    blobs_.emplace();
    registry_.emplace(*blobs_);
  }
  ~RegistryTest() override {
    ::unsetenv("TROUPE_BLOBS");
    fs::remove_all(directory_);
  }
  std::string write(const std::string& name, const std::string& text) const {
    fs::create_directories((directory_ / name).parent_path());
    std::ofstream(directory_ / name) << text;
    return (directory_ / name).string();
  }
  static std::string why(const std::function<void()>& what) {
    try {
      what();
    } catch (const Failure& failure) {
      return failure.error().message;
    }
    return "nothing was thrown";
  }

  // Pushes a new directory with these files, and returns the format and the file that it serves, or the
  // error.
  std::string choice(const std::map<std::string, std::string>& files, const std::string& file = "") {
    fs::remove_all(directory_ / "m");
    for (const auto& [name, text] : files) write("m/" + name, text);
    try {
      ModelChoice chosen = choose_model(registry_->push("m", directory_ / "m", {}), file, *blobs_);
      return chosen.format + " " + chosen.file;
    } catch (const Failure& failure) {
      return failure.error().message;
    }
  }

  std::string place_ = (fs::temp_directory_path() / "registry-XXXXXX").string();
  fs::path directory_ = ::mkdtemp(place_.data());
  std::optional<Blobs> blobs_;
  std::optional<Registry> registry_;
};

TEST_F(RegistryTest, NoFileIsWrittenOutsideTheDirectory) {
  auto version = registry_->push("digits", write("a", "one"), {});
  for (const std::string& path :
       {std::string("../b"), std::string("x/../../b"), (directory_ / "b").string()}) {
    version.files[0].path = path;
    EXPECT_THAT(why([&] { registry_->pull(version, directory_ / "out"); }),
                HasSubstr("outside the model's directory"));
  }
  EXPECT_FALSE(fs::exists(directory_ / "b"));
}

TEST_F(RegistryTest, VersionsAreFoundByNumberLabelAndId) {
  auto first = registry_->push("digits", write("a", "one"), {{"accuracy", "0.9"}});
  auto second = registry_->push("digits", write("a", "two"), {});
  EXPECT_EQ(first.number, 1u);
  EXPECT_EQ(second.number, 2u);
  registry_->label(first, "stable");
  EXPECT_EQ(registry_->find("digits").number, 2u);
  EXPECT_EQ(registry_->find("digits@1").id, first.id);
  EXPECT_EQ(registry_->find("digits@stable").number, 1u);
  EXPECT_EQ(registry_->find("digits@" + second.id.substr(0, 6)).number, 2u);
  registry_->label(second, "stable");
  EXPECT_EQ(registry_->find("digits@stable").number, 2u);
  auto all = registry_->versions("digits");
  ASSERT_EQ(all.size(), 2u);
  EXPECT_THAT(all[0].labels, ElementsAre());
  EXPECT_THAT(all[1].labels, ElementsAre("stable"));
  EXPECT_EQ(all[0].facts[0].second, "0.9");
}

TEST_F(RegistryTest, TheSameFilesAreTheSameVersion) {
  write("m/model.py", "x = 1");
  write("m/weights/größe ü.bin", std::string("\0\1", 2));
  std::string directory = (directory_ / "m").string();
  auto first = registry_->push("mine", directory, {{"a", "b"}});
  EXPECT_EQ(first.format, "python");
  EXPECT_EQ(registry_->push("mine", directory, {}).number, 1u);
  EXPECT_EQ(registry_->push("mine", directory, {{"a", "c"}}).number, 2u);
  registry_->pull(first, (directory_ / "out").string());
  std::ifstream in(directory_ / "out/weights/größe ü.bin", std::ios::binary);
  EXPECT_EQ(std::string(std::istreambuf_iterator<char>(in), {}), std::string("\0\1", 2));
}

TEST_F(RegistryTest, TheNameRefersToTheVersionPushedLast) {
  for (const auto& [text, number] :
       {std::pair{"a", 1u}, {"b", 2u}, {"a", 1u}, {"b", 2u}, {"a", 1u}, {"c", 3u}}) {
    EXPECT_EQ(registry_->push("m", write("file", text), {}).number, number);
    EXPECT_EQ(registry_->find("m").number, number);
  }
  registry_->remove(registry_->push("m", write("file", "a"), {}));
  EXPECT_EQ(registry_->find("m").number, 3u);
}

TEST_F(RegistryTest, NumbersAreNeverReused) {
  for (std::uint32_t number = 1; number <= 11; ++number) {
    auto version = registry_->push("m", write("file", "same"), {});
    EXPECT_EQ(version.number, number);
    registry_->remove(version);
  }
  EXPECT_THAT(registry_->models(), ElementsAre());
}

TEST_F(RegistryTest, TheModelIsFoundAmongOtherFiles) {
  const std::string booster = R"({"learner":{"attributes":{}}})";
  EXPECT_EQ(choice({{"README.md", ""}, {"train.py", ""}, {"out/net.pt2", ""}}), "pt2 out/net.pt2");
  EXPECT_EQ(choice({{"best.pt", "PK best/data.pkl"}, {"labels.pkl", "\x80\x03]"}, {"net.onnx", ""}}),
            "onnx net.onnx");
  EXPECT_EQ(choice({{"config.json", "{}"}, {"trees.json", booster}}), "xgboost trees.json");
  EXPECT_EQ(choice({{"model.py", ""}, {"net.onnx", ""}}), "python model.py");
  EXPECT_EQ(choice({{"model.py", ""}, {"net.onnx", ""}}, "./net.onnx"), "onnx net.onnx");
  std::map<std::string, std::string> repository = {{"config.json", "{}"},
                                                   {"model.safetensors", ""},
                                                   {"onnx/model.onnx", ""},
                                                   {"last/config.json", "{}"},
                                                   {"last/model.safetensors", ""}};
  EXPECT_EQ(choice(repository), "huggingface .");
  EXPECT_EQ(choice(repository, "last/"), "huggingface last");
}

TEST_F(RegistryTest, FilesThatNoLoaderReadsAreNamed) {
  auto unused = [&](const std::map<std::string, std::string>& files,
                    const std::vector<std::string>& ignored = {}) {
    std::string chosen = choice(files);
    ModelVersion version = registry_->find("m");
    UnusedFiles found = unused_files(version, choose_model(version, "", *blobs_), false, ignored, *blobs_);
    return fmt::format("{}: {}; {}", chosen, fmt::join(found.weights, " "), fmt::join(found.others, " "));
  };
  EXPECT_EQ(
      unused({{"README.md", ""}, {"net.onnx", ""}, {"train.py", ""}, {"scale.npy", ""}, {"code/run.py", ""}},
             {"code"}),
      "onnx net.onnx: scale.npy; README.md train.py");
  EXPECT_EQ(unused({{"model.py", ""}, {"any.json", ""}}), "python model.py: ; ");
  EXPECT_EQ(unused({{"config.json", "{}"},
                    {"model.safetensors", ""},
                    {"pytorch_model.bin", ""},
                    {"onnx/model.onnx", ""},
                    {"adapter_config.json", ""}}),
            "huggingface .: ; adapter_config.json onnx/");
  EXPECT_EQ(unused({{"config.pbtxt", "backend: 'onnxruntime'"},
                    {"1/old.py", ""},
                    {"2/model.onnx", ""},
                    {"2/model.py", ""}}),
            "triton .: ; 2/model.py");
  EXPECT_EQ(unused({{"config.pbtxt", ""}, {"model.onnx", ""}}), "onnx model.onnx: ; config.pbtxt");
  const std::string whole(1000, 'x');
  EXPECT_EQ(
      unused({{"config.json", "{}"},
              {"model.safetensors", whole},
              {"consolidated.safetensors", whole},
              {"head.pt", "PK head/data.pkl FloatStorage"},
              {"training_args.bin", "PK training_args/data.pkl"},
              {"step-5/adapter_model.safetensors", "x"},
              {"step-5/trainer_state.json", "{}"},
              {"vision/head.safetensors", "x"}}),
      "huggingface .: head.pt vision/head.safetensors; consolidated.safetensors step-5/ training_args.bin");
  const std::string mlflow =
      "flavors:\n  python_function:\n    model_code_path: /home/model.py\n    data: data\n";
  EXPECT_EQ(
      unused({{"MLmodel", mlflow}, {"model.py", ""}, {"data/net.onnx", ""}, {"odel.py", ""}, {"b.npy", ""}}),
      "mlflow .: b.npy; odel.py");
  EXPECT_EQ(unused({{"MLmodel", "model_path: model.pkl"}, {"model.py", ""}, {"model.pkl", ""}}),
            "python model.py: ; ");
  EXPECT_EQ(unused({{"out/MLmodel", "model_path: model.pkl"}, {"out/model.pkl", ""}}), "mlflow out: ; ");
  EXPECT_EQ(unused({{"a.onnx", ""}, {"model.txt", "tree\nversion=v4"}}), "onnx a.onnx: ; model.txt");
}

TEST_F(RegistryTest, AnAmbiguousOrIncompleteModelIsRejected) {
  EXPECT_THAT(choice({{"a.onnx", ""}, {"b.pt2", ""}}),
              HasSubstr("several files could be the model (a.onnx, b.pt2)"));
  EXPECT_THAT(choice({{"a.onnx", ""}}, "b.onnx"),
              HasSubstr("file must be a model among its files (a.onnx), got \"b.onnx\""));
  EXPECT_THAT(choice({{"best.pt", "PK best/data.pkl"}}), HasSubstr("was written by torch.save"));
  const std::string scaler = "\x80\x03\x63sklearn.preprocessing._data";
  EXPECT_THAT(choice({{"best.pt", "PK best/data.pkl"}, {"scaler.pkl", scaler}}),
              HasSubstr("was written by torch.save"));
  EXPECT_THAT(choice({{"model.txt", "tree"}, {"scaler.pkl", scaler}}),
              HasSubstr("a preprocessor (scaler.pkl)"));
  EXPECT_EQ(choice({{"scaler.pkl", scaler}}), "python scaler.pkl");
  EXPECT_THAT(choice({{"a.pkl", "\x80\x03\x63imblearn.pipeline"},
                      {"b.pkl", "\x80\x03\x63sklearn.pipeline"},
                      {"c.pkl", scaler}}),
              HasSubstr("could be the model (a.pkl, b.pkl)"));
  EXPECT_THAT(choice({{"model.safetensors", ""}}), HasSubstr("no config.json beside it"));
  EXPECT_THAT(choice({{"a.onnx", "version https://git-lfs.github.com/spec/v1"}}), HasSubstr("git lfs pull"));
  // graph { initializer { external_data { key: "location" value: "w" } } }
  const std::string onnx = "\x3a\x11\x2a\x0f\x6a\x0d\x0a\x08location\x12\x01w";
  EXPECT_THAT(choice({{"x/a.onnx", onnx}, {"w", ""}}), HasSubstr("x/a.onnx needs w, which is missing"));
  EXPECT_EQ(choice({{"x/a.onnx", onnx}, {"x/w", ""}}), "onnx x/a.onnx");
  for (std::size_t size = 0; size < onnx.size(); ++size)
    EXPECT_EQ(choice({{"a.onnx", onnx.substr(0, size)}}), "onnx a.onnx");
}

TEST_F(RegistryTest, ErrorsNameTheProblem) {
  EXPECT_THAT(why([&] { (void)registry_->find("digits"); }), HasSubstr("troupe model push"));
  registry_->push("digits", write("a", "one"), {});
  EXPECT_THAT(why([&] { (void)registry_->find("digit"); }), HasSubstr("did you mean digits"));
  EXPECT_THAT(why([&] { (void)registry_->find("digits@7"); }), HasSubstr("no version or label 7"));
  EXPECT_THAT(why([&] { registry_->push("a@b", write("a", "one"), {}); }), HasSubstr("a model name must be"));
  EXPECT_THAT(why([&] { registry_->push("..", write("a", "one"), {}); }), HasSubstr("nothing was thrown"));
  EXPECT_THAT(why([&] { registry_->push("x", "/nowhere", {}); }), HasSubstr("/nowhere does not exist"));
  EXPECT_THAT(why([&] { registry_->label(registry_->find("digits"), "3"); }),
              HasSubstr("a label must not be a number"));
}

// A blob that loses its last name may be about to get another.
TEST_F(RegistryTest, AModelStaysCompleteWhileAnIdenticalModelIsRemoved) {
  std::string path = write("a", "the same");
  std::atomic<bool> ends{false};
  std::thread other([&] {
    Blobs blobs;
    Registry registry(blobs);
    while (!ends) registry.remove(registry.push("theirs", path, {}));
  });
  int broken = 0;
  for (int i = 0; i < 30; ++i) {
    auto mine = registry_->push("mine", path, {});
    broken += blobs_->has(mine.files.front().blob) && blobs_->has(mine.record) ? 0 : 1;
    registry_->remove(mine);
  }
  ends = true;
  other.join();
  EXPECT_EQ(broken, 0);
}

TEST_F(RegistryTest, DenseNetworksAreRecognizedByTheirContent) {
  DenseNetwork network;
  network.layers = {{2, 1, Activation::sigmoid, {1, -1}, {0}}};
  std::string path = write("net", "");
  network.save(path);
  EXPECT_EQ(registry_->push("net", path, {}).format, "dense");
  float row[] = {3, 3};
  EXPECT_FLOAT_EQ(DenseNetwork::load(path).compute(row, 1)[0], 0.5F);
  for (std::size_t size : {0, 5, 20, 100}) {  // The file is truncated.
    fs::resize_file(path, size);
    EXPECT_THROW(DenseNetwork::load(path), InvalidArgument);
  }
}

// Concurrent requests do not change any bit of a result.
TEST(DenseNetwork, ARowsResultDoesNotDependOnItsBatch) {
  std::minstd_rand random(7);
  std::uniform_real_distribution<float> any(-1, 1);
  auto numbers = [&](std::size_t count) {
    std::vector<float> out(count);
    for (float& one : out) one = any(random);
    return out;
  };
  DenseNetwork network;
  network.layers = {{37, 100, Activation::tanh, numbers(3700), numbers(100)},
                    {100, 21, Activation::none, numbers(2100), numbers(21)}};
  auto rows = numbers(std::size_t{37} * 11);
  auto together = network.compute(rows.data(), 11);
  for (std::size_t row = 0; row < 11; ++row) {
    auto alone = network.compute(rows.data() + row * 37, 1);
    for (std::size_t o = 0; o < 21; ++o)
      EXPECT_EQ(std::bit_cast<std::uint32_t>(alone[o]), std::bit_cast<std::uint32_t>(together[row * 21 + o]))
          << row;
  }
  // The result also matches the formula.
  std::vector<double> hidden(100);
  for (std::size_t h = 0; h < 100; ++h) {
    double sum = network.layers[0].biases[h];
    for (std::size_t i = 0; i < 37; ++i) sum += double{rows[i]} * network.layers[0].weights[i * 100 + h];
    hidden[h] = std::tanh(sum);
  }
  for (std::size_t o = 0; o < 21; ++o) {
    double sum = network.layers[1].biases[o];
    for (std::size_t h = 0; h < 100; ++h) sum += hidden[h] * network.layers[1].weights[h * 21 + o];
    EXPECT_NEAR(together[o], sum, 1e-4);
  }
}

}  // namespace
}  // namespace troupe::serve
