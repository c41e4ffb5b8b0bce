// An output in S3. The run works in a local directory, and copies its results to the bucket at the end.
//
// Owner: the run. Thread: one at a time. Errors: InvalidArgument, and Failure if a request or a file fails.
#pragma once

#include <filesystem>
#include <memory>
#include <string>

#include "core/s3/client.h"

namespace troupe::finetune {

class RemoteOutput {
 public:
  RemoteOutput(const std::string& url, std::filesystem::path local);

  bool has_model() const;  // An adapter counts too.
  // Fetches the metrics of a run that has been uploaded before, unless the local directory has more.
  void restore_metrics() const;
  // result.json is absent until all other files are complete.
  void upload() const;

 private:
  s3::Answer ask(const s3::Request& request) const;  // It throws for any status but success.
  void upload_file(const std::string& name) const;
  void upload_parts(const std::string& name, const std::string& upload_id) const;

  std::shared_ptr<s3::Client> client_;
  std::string url_, prefix_;
  std::filesystem::path local_;
};

}  // namespace troupe::finetune
