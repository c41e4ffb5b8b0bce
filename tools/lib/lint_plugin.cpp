// A clang plugin that tools/lint builds and loads into clang-tidy.
//
// It keeps the checks out of system headers, where they spend most of their time on findings that are never
// reported. It also finds each name in one .cpp file that resolves to a declaration in another. That happens
// only in a batch (tools/cmake/troupe_batches.cmake), and can silently select a different function. These
// findings go to the file that TROUPE_FOREIGN_NAMES names, which is written only if the whole unit was
// parsed.
#include <clang/AST/ASTConsumer.h>
#include <clang/AST/ASTContext.h>
#include <clang/AST/RecursiveASTVisitor.h>
#include <clang/Frontend/FrontendPluginRegistry.h>

#include <cstdlib>
#include <fstream>
#include <memory>
#include <ostream>
#include <string>
#include <vector>

namespace {

class ForeignNameFinder : public clang::RecursiveASTVisitor<ForeignNameFinder> {
 public:
  ForeignNameFinder(clang::ASTContext& context, std::ostream& report) : context_(context), report_(report) {}

  bool shouldVisitTemplateInstantiations() const { return true; }

  bool VisitDeclRefExpr(const clang::DeclRefExpr* use) {
    const clang::NamedDecl* named = use->getDecl();
    const auto* function = llvm::dyn_cast<clang::FunctionDecl>(named);
    if (function != nullptr && function->getPrimaryTemplate() != nullptr)
      named = function->getPrimaryTemplate();
    return check(use->getLocation(), named);
  }
  bool VisitTagTypeLoc(clang::TagTypeLoc use) { return check(use.getNameLoc(), use.getDecl()); }
  bool VisitTypedefTypeLoc(clang::TypedefTypeLoc use) { return check(use.getNameLoc(), use.getDecl()); }
  bool VisitTemplateSpecializationTypeLoc(clang::TemplateSpecializationTypeLoc use) {
    return check(use.getTemplateNameLoc(), use.getTypePtr()->getTemplateName().getAsTemplateDecl());
  }

 private:
  llvm::StringRef file_of(clang::SourceLocation location) const {
    const clang::SourceManager& sources = context_.getSourceManager();
    return sources.getFilename(sources.getExpansionLoc(location));
  }

  // Returns true, so that the traversal continues.
  bool check(clang::SourceLocation use, const clang::NamedDecl* named) {
    llvm::StringRef user = file_of(use);
    if (named == nullptr || named->isImplicit() || !user.ends_with(".cpp")) return true;
    for (const clang::Decl* declaration : named->redecls()) {
      llvm::StringRef owner = file_of(declaration->getLocation());
      if (owner == user || !owner.ends_with(".cpp")) return true;
    }
    const clang::SourceManager& sources = context_.getSourceManager();
    report_ << sources.getExpansionLoc(use).printToString(sources) << ": error: '" << named->getNameAsString()
            << "' resolves to a declaration in " << file_of(named->getLocation()).str()
            << ", which is in the same batch; rename one of them\n";
    return true;
  }

  clang::ASTContext& context_;
  std::ostream& report_;
};

class ProjectScope : public clang::ASTConsumer {
  void HandleTranslationUnit(clang::ASTContext& context) override {
    std::vector<clang::Decl*> own;
    for (clang::Decl* declaration : context.getTranslationUnitDecl()->decls()) {
      clang::SourceLocation location = declaration->getLocation();
      if (location.isValid() && !context.getSourceManager().isInSystemHeader(location))
        own.push_back(declaration);
    }
    context.setTraversalScope(own);
    const char* path = std::getenv("TROUPE_FOREIGN_NAMES");
    if (path == nullptr || context.getDiagnostics().hasFatalErrorOccurred()) return;
    std::ofstream report(path);
    ForeignNameFinder(context, report).TraverseAST(context);
  }
};

class LimitScope : public clang::PluginASTAction {
  std::unique_ptr<clang::ASTConsumer> CreateASTConsumer(clang::CompilerInstance&, llvm::StringRef) override {
    return std::make_unique<ProjectScope>();
  }
  bool ParseArgs(const clang::CompilerInstance&, const std::vector<std::string>&) override { return true; }
  ActionType getActionType() override { return AddBeforeMainAction; }
};

const clang::FrontendPluginRegistry::Add<LimitScope> kRegistration("project-scope", "skip system headers");

}  // namespace
