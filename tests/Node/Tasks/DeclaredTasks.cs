using System.Text.RegularExpressions;
using RaftCluster.Node;

namespace RaftCluster.Tests.Node.Tasks;

/// <summary>The background tasks that the sources start, and what each declares for a failure.</summary>
internal sealed partial class DeclaredTasks
{
    // These pass on the names that their own callers state.
    private static readonly string[] _relays = ["WhileLeading.cs", "Background.cs", "BackgroundLoops.cs"];

    private DeclaredTasks() { }

    /// <summary>A name with a part in braces stands for a family, whose tasks one line starts.</summary>
    public Dictionary<string, OnFailure> All { get; } = [];

    public static DeclaredTasks Read()
    {
        var found = new DeclaredTasks();
        var sources = Repository
            .Sources("src/Node")
            .Concat(Repository.Sources("src/Consensus"))
            .Where(source => !_relays.Contains(Path.GetFileName(source.Path)));
        foreach (var source in sources)
        {
            foreach (Match start in Start().Matches(Mutants().Replace(source.Text, "")))
            {
                Assert.True(start.Groups["name"].Success, $"{source.Path} starts a task without a literal name");
                found.Add(start.Groups["name"].Value, start.Groups["by"].Value, start.Groups["then"].Value);
            }
        }

        return found;
    }

    /// <summary>The declared name of a task that has run.</summary>
    public string Find(string name) =>
        All.ContainsKey(name)
            ? name
            : Assert.Single(
                All.Keys,
                family =>
                    family.IndexOf('{') is > 0 and var part && name.StartsWith(family[..part], StringComparison.Ordinal)
            );

    private void Add(string name, string by, string then)
    {
        var outcome = by switch
        {
            _ when then != "" => Enum.Parse<OnFailure>(then),
            ": Background" => OnFailure.EndNode,
            _ => by.Contains("Job", StringComparison.Ordinal) ? OnFailure.Log : OnFailure.Restart,
        };
        Assert.True(All.TryAdd(name, outcome) || All[name] == outcome, $"the task '{name}' has two outcomes");
        if (by.EndsWith("WhileLeading", StringComparison.Ordinal))
        {
            All[$"{name}: terms"] = OnFailure.Restart;
        }
    }

    [GeneratedRegex(
        """
            (?<by>BackgroundTasks\s*\.\w+|(_loops|BackgroundLoops\(\))\s*\.Start\w*|:\ Background)\(\s*
            (\$?"(?<name>[^"]+)"(,\s*OnFailure\.(?<then>\w+))?)?
            """,
        RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex Start();

    [GeneratedRegex(@"#if CHAOS.*?#e(ndif|lse)", RegexOptions.Singleline)]
    private static partial Regex Mutants();
}
