"""Compiles the last release's tests of the .NET packages against a checkout's built assemblies, and runs them.

The fixtures of tests/Support are the checkout's, so the tests get its node in their own process.
"""

import shutil
import subprocess
from pathlib import Path

from cluster import NEWEST, Failed
from history import PASS, Results, each, extract, failures, run_xunit

TESTS, ASSEMBLY = "tests/Clients", "RaftCluster.Tests.Clients"
BUILT = f"{TESTS}/bin/Release/net11.0"
SOURCES = [f"{TESTS}/{name}" for name in ("Client", "Integrations", "Replica", "OtherUsers.cs")]
PROJECT = """<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net11.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
    <Nullable>annotations</Nullable>
    <RunAnalyzers>false</RunAnalyzers>
    <NuGetAudit>false</NuGetAudit>
  </PropertyGroup>
  <ItemGroup>
    <FrameworkReference Include="Microsoft.AspNetCore.App" />
    <Using Include="Xunit" />
    <Compile Include="{checkout}/tests/Support/*.cs" />
    <Reference Include="{built}/*.dll" Private="false" />
    <Reference Remove="{built}/$(MSBuildProjectName).dll;{built}/xunit.runner.*;{built}/xunit.v3.runner.utility.*" />
    <Reference Update="{built}/RaftCluster.Client.dll" Aliases="global,client" />
  </ItemGroup>
</Project>"""
# xUnit's package would generate this. The project has no packages, so that it needs no network.
MAIN = """using Xunit.Runner.Common;
[assembly: RegisterRunnerReporter(typeof(DefaultRunnerReporter))]
[assembly: RegisterResultWriter("xml", typeof(XmlV2ResultWriter))]
return await Xunit.Runner.InProc.SystemConsole.ConsoleRunner.Run(args);"""


def build(checkout: Path, tree: Path, left_out: list[str]) -> None:
    """Other files may need one that is left out, so the checkout's version takes its place."""
    project = tree / TESTS
    extract(tree, "RaftCluster.sln", *SOURCES)
    for file in (name for name in left_out if name.endswith(".cs")):
        (project / file).unlink()
        if (checkout / TESTS / file).exists():
            shutil.copy(checkout / TESTS / file, project / file)
    (project / f"{ASSEMBLY}.csproj").write_text(PROJECT.format(checkout=checkout, built=checkout / BUILT))
    (project / "Main.cs").write_text(MAIN)
    command = ["dotnet", "build", "-c", "Release", "-o", "out", "-v", "q", "-clp:ErrorsOnly;NoSummary"]
    if (done := subprocess.run(command, cwd=project, stdout=subprocess.PIPE, text=True)).returncode:
        raise Failed(f"the tests of {NEWEST} no longer compile:\n{done.stdout.replace(f'{project}/', '')}")
    (tree / BUILT).mkdir(parents=True)
    for name in (ASSEMBLY, f"{ASSEMBLY}.dll", f"{ASSEMBLY}.pdb"):
        shutil.copy(project / "out" / name, tree / BUILT)
    for built in (checkout / BUILT).iterdir():
        if not (link := tree / BUILT / built.name).exists():
            link.symlink_to(built)


def run(tree: Path, left_out: list[str]) -> Results:
    """A test that fails is run a second time, when it has the machine to itself."""
    program = tree / BUILT / ASSEMBLY
    patterns = [f"RaftCluster.Tests.{name.replace('.cs', '.*').replace('/', '.')}" for name in left_out]
    results = run_xunit([program, *each("-method-", patterns)], tree, {})
    if failed := failures(results):
        results |= run_xunit([program, "-parallelMode", "none", *each("-method", failed)], tree, {})
        for name in (name for name in failed if set(results[name]) == {PASS}):
            print(f"passed at its second run: {name}: {failed[name][:200]}")
    return {name.removeprefix("RaftCluster.Tests."): outcomes for name, outcomes in results.items()}
