using System.Xml.Linq;
using Microsoft.AspNetCore.Http;

namespace RaftCluster.Tests.Architecture;

/// <summary>The arrows of docs/ARCHITECTURE.md: who may know whom.</summary>
public sealed class ArrowTests
{
    /// <summary>Tasks, clocks, chance, files, processes: what a replica's decisions must not depend on.</summary>
    private static readonly string[] Impure =
    [
        "Task",
        "ValueTask",
        "Thread",
        "ThreadPool",
        "Timer",
        "TimeProvider",
        "Stopwatch",
        "DateTime",
        "DateTimeOffset",
        "Environment",
        "Random",
        "NewGuid",
        "CreateVersion7",
        "RandomNumberGenerator",
        "File",
        "FileInfo",
        "Directory",
        "DirectoryInfo",
        "FileStream",
        "RandomAccess",
        "Process",
        "Socket",
        "HttpClient",
        "Console",
    ];

    public static TheoryData<string, string[]> References =>
        new()
        {
            { "src/StateMachine/RaftCluster.StateMachine.csproj", [] },
            { "src/Consensus/RaftCluster.Consensus.csproj", ["RaftCluster.StateMachine"] },
            { "src/Node/Platform/RaftCluster.Node.Platform.csproj", ["RaftCluster.Consensus"] },
            { "src/Node/Core/RaftCluster.Node.Core.csproj", ["RaftCluster.Node.Platform"] },
            { "src/Node/Operations/RaftCluster.Node.Operations.csproj", ["RaftCluster.Node.Core"] },
            { "src/Node/Api/RaftCluster.Node.Api.csproj", ["RaftCluster.Node.Operations"] },
            { "src/Node/Http/RaftCluster.Node.Http.csproj", ["RaftCluster.Node.Api"] },
            { "src/Client/RaftCluster.Client.csproj", [] },
            { "src/Cli/RaftCluster.Cli.csproj", ["RaftCluster.Client"] },
            { "src/Replica/RaftCluster.Replica.csproj", ["RaftCluster.Client"] },
            { "src/Integrations/Caching/RaftCluster.Extensions.Caching.csproj", ["RaftCluster.Client"] },
            { "src/Integrations/Configuration/RaftCluster.Extensions.Configuration.csproj", ["RaftCluster.Client"] },
            { "src/Integrations/DataProtection/RaftCluster.AspNetCore.DataProtection.csproj", ["RaftCluster.Client"] },
            { "src/Integrations/Locks/DistributedLock.RaftCluster.csproj", ["RaftCluster.Client"] },
            { "src/Integrations/Testing/RaftCluster.Testing.csproj", ["RaftCluster.Client"] },
            { "bench/RaftCluster.Bench.csproj", [] },
            { "bench/Micro/RaftCluster.Micro.csproj", ["RaftCluster.StateMachine", "RaftCluster.Node"] },
            { "chaos/RaftCluster.Chaos.csproj", [] },
            { "browser/RaftCluster.Browser.csproj", [] },
        };

    [Theory]
    [InlineData("BouncyCastle", "src/Node/Features/Backups/Engine/Age/")]
    [InlineData("Amazon.S3", "src/Node/Features/Backups/Engine/S3/")]
    [InlineData("IdentityModel", "src/Node/Features/SignIn/")]
    [InlineData("DotNext", "src/Consensus/")]
    [InlineData("RocksApi", "src/StateMachine/Storage/")]
    [InlineData("Prometheus", "src/Node/(Operations|Features/Etcd)/Metrics/")]
    [InlineData("OpenTelemetry", "src/Node/Platform/Tracing/")]
    public void A_library_is_known_in_one_folder_alone(string library, string folder)
    {
        var knowing = Repository
            .Sources("src")
            .Where(source => source.Names(library))
            .Select(source => source.Path)
            .ToList();

        Assert.NotEmpty(knowing);
        Assert.All(knowing, path => Assert.Matches($"^{folder}", path));
    }

    [Theory, InlineData("src/StateMachine"), InlineData("src/Consensus"), InlineData("src/Node")]
    public void Table_of_layers_has_one_row_for_each_folder(string project) =>
        Assert.Equal(
            Repository.Sources(project).Select(Layers.FolderOf).Distinct().Order(StringComparer.Ordinal),
            Layers
                .Read(project)
                .Select(layer => layer.Folder)
                // It has only web files.
                .Where(folder => folder != "Console")
                .Order(StringComparer.Ordinal)
        );

    [Theory, InlineData("src/StateMachine"), InlineData("src/Consensus"), InlineData("src/Node")]
    public void Folder_uses_only_those_above_it_in_the_table(string project)
    {
        var order = Layers.Read(project).ConvertAll(layer => layer.Folder);
        var uses = Layers.Uses([.. Repository.Sources(project)]).ToList();

        Assert.NotEmpty(uses);
        Assert.All(
            uses,
            use =>
                Assert.True(
                    order.IndexOf(use.Folder) < order.IndexOf(Layers.FolderOf(use.By)),
                    $"{use.By.Path} uses {use.Type} of {use.Folder}"
                )
        );
    }

    [Theory]
    [InlineData("using N.High;\nnamespace N.Low;\nclass A(Thing thing);", true)]
    [InlineData("namespace N.Low;\nclass A(High.Thing thing);", true)]
    [InlineData("namespace N.Low;\nclass A { int Thing; }", false)]
    [InlineData("using N.High;\nnamespace N.Low;\nclass A { int B => other.Thing; }", false)]
    public void Use_of_a_type_is_found_where_the_compiler_sees_it(string text, bool isUse) =>
        Assert.Equal(
            isUse,
            Layers
                .Uses([new("src/N/Low/A.cs", text), new("src/N/High/Thing.cs", "namespace N.High;\nclass Thing;")])
                .Any()
        );

    [Fact]
    public void AspNetCore_is_used_by_exactly_the_folders_that_the_table_marks()
    {
        // The web SDK imports this namespace into every file, so a search for usings would miss its types.
        Type[] samples = [typeof(HttpContext), typeof(IHeaderDictionary), typeof(DefaultHttpContext)];
        var names = samples
            .SelectMany(sample => sample.Assembly.GetExportedTypes())
            .Where(type => type.Namespace == typeof(HttpContext).Namespace && !type.IsNested)
            .Select(type => type.Name)
            // Others have a property of this name.
            .Except([nameof(Endpoint)])
            .Append("AspNetCore")
            .ToHashSet();

        var users = Repository
            .Sources("src/Node")
            .Where(source => Layers.Names(source).Any(name => names.Contains(name.Word)));

        Assert.Equal(
            string.Join(
                ' ',
                Layers
                    .Read("src/Node")
                    .Where(layer => layer.UsesAspNetCore)
                    .Select(layer => layer.Folder)
                    .Order(StringComparer.Ordinal)
            ),
            string.Join(' ', users.Select(Layers.FolderOf).Distinct().Order(StringComparer.Ordinal))
        );
    }

    [Theory, MemberData(nameof(References))]
    public void A_project_refers_to_those_it_may(string project, string[] allowed)
    {
        var references = XDocument
            .Load(Path.Combine(Repository.Root, project))
            .Descendants("ProjectReference")
            .Where(reference => (string?)reference.Attribute("ReferenceOutputAssembly") != "false")
            .Select(reference =>
                Path.GetFileNameWithoutExtension(((string?)reference.Attribute("Include"))!.Replace('\\', '/'))
            );

        Assert.Equal(allowed, references);
    }

    [Fact]
    public void Every_project_is_in_the_solution_unless_it_is_built_apart()
    {
        var solution = File.ReadAllText(Path.Combine(Repository.Root, "RaftCluster.sln"));

        // The first two download hundreds of megabytes, and the third needs a client that a script generates.
        string[] apart = ["RaftCluster.Browser.csproj", "RaftCluster.Samples.AppHost.csproj", "FirstCalls.csproj"];
        Assert.All(
            Repository.Projects(),
            project =>
                Assert.True(
                    solution.Contains(project.Name, StringComparison.Ordinal) != apart.Contains(project.Name),
                    project.Name
                )
        );
    }

    [Fact]
    public void The_state_machine_decides_without_clock_chance_files_or_tasks()
    {
        var decisions = Repository
            .Sources("src/StateMachine")
            .Where(source => !source.Path.StartsWith("src/StateMachine/Storage/", StringComparison.Ordinal))
            .ToList();

        Assert.NotEmpty(decisions);
        Assert.All(
            decisions,
            source => Assert.Empty(Impure.Where(source.Names).Select(word => $"{source.Path}: {word}"))
        );
    }

    [Fact]
    public void The_election_rules_decide_without_clock_chance_locks_or_tasks()
    {
        var rules = Repository.Sources("src/Consensus/Voting").ToList();
        string[] impure = [.. Impure, "Lock", "lock", "Interlocked", "Volatile", "DotNext"];

        Assert.NotEmpty(rules);
        Assert.All(rules, source => Assert.Empty(impure.Where(source.Names).Select(word => $"{source.Path}: {word}")));
    }
}
