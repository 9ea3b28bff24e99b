using System.Text.Json;

namespace RaftCluster.Tests.Deploy;

/// <summary>
/// What the programs of each platform are made of is what they are made of here, and what the platform needs beside it.
/// </summary>
public sealed class LockTests
{
    public static TheoryData<string> Locks =>
        [
            .. Directory
                .GetFiles(Path.Combine(Repository.Root, "deploy/locks"), "*.json", SearchOption.AllDirectories)
                .Select(file => Path.GetRelativePath(Repository.Root, file).Replace('\\', '/'))
                .Order(StringComparer.Ordinal),
        ];

    [Theory, MemberData(nameof(Locks))]
    public void Platform_lock_file_has_the_package_versions_of_the_ordinary_one(string platform)
    {
        var project = Path.GetFileNameWithoutExtension(platform)["RaftCluster.".Length..];
        var folder = project == "Chaos" ? "chaos" : $"src/{project}";
        var there = Packages(platform);
        var rid = platform.Split('/')[^2];
        var way = rid.StartsWith("linux", StringComparison.Ordinal) ? "PublishAot" : "PublishSingleFile";
        foreach (var (name, version) in Packages($"{folder}/packages.lock.json"))
        {
            Assert.True(
                there.TryGetValue(name, out var found) && found == version,
                $"{platform} has {name} {found ?? "not at all"}, and {folder} has {version}: "
                    + $"dotnet restore {folder} -p:RuntimeIdentifier={rid} -p:{way}=true --force-evaluate"
            );
        }
    }

    private static Dictionary<string, string?> Packages(string file)
    {
        using var json = JsonDocument.Parse(File.ReadAllBytes(Path.Combine(Repository.Root, file)));
        var packages = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
        foreach (
            var package in json
                .RootElement.GetProperty("dependencies")
                .EnumerateObject()
                .SelectMany(target => target.Value.EnumerateObject())
        )
        {
            if (package.Value.TryGetProperty("resolved", out var version))
            {
                packages[package.Name] = version.GetString();
            }
        }

        return packages;
    }
}
