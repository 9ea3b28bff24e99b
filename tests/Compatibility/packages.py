"""Compiles a program that was written for a release against the packages of a checkout."""
import json
import shutil

from cluster import ROOT, Failed, run

PACKAGES = {
    "RaftCluster.Client": "Client",
    "RaftCluster.Replica": "Replica",
    "RaftCluster.AspNetCore.DataProtection": "Integrations/DataProtection",
    "RaftCluster.Extensions.Caching": "Integrations/Caching",
    "RaftCluster.Extensions.Configuration": "Integrations/Configuration",
    "DistributedLock.RaftCluster": "Integrations/Locks",
}
PROJECT = """<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net11.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
    <Nullable>enable</Nullable>
    <InvariantGlobalization>true</InvariantGlobalization>
    <NuGetAudit>false</NuGetAudit>
    <NoWarn>NU1605</NoWarn>
  </PropertyGroup>
  <ItemGroup>
    <FrameworkReference Include="Microsoft.AspNetCore.App" />
    {references}
  </ItemGroup>
</Project>"""


def build(source, folder, checkout=ROOT, names=PACKAGES):
    """Returns the command that runs the program."""
    references, dependencies = [], {}
    for name in names:
        built = checkout / "src" / PACKAGES[name] / "bin/Release/net11.0"
        references.append(f'<Reference Include="{built / name}.dll" />')
        for target in json.loads((built / f"{name}.deps.json").read_text())["targets"].values():
            for key, library in target.items():
                if key.startswith(name + "/"):
                    dependencies |= library.get("dependencies", {})
    references += [f'<PackageReference Include="{name}" Version="{version}" ExcludeAssets="build;analyzers" />'
                   for name, version in dependencies.items() if name not in PACKAGES]
    folder.mkdir()
    shutil.copy(source, folder / "Program.cs")
    (folder / "program.csproj").write_text(PROJECT.format(references="\n    ".join(references)))
    done = run("dotnet", "build", "-c", "Release", "-o", "out", "-v", "q", "-p:RunAnalyzers=false", folder=folder)
    if done.returncode:
        raise Failed(f"{source} does not compile: {done.stdout[-1500:]}")
    return ["dotnet", folder / "out/program.dll"]
