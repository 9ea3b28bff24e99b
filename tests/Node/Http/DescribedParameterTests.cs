using System.Text.RegularExpressions;
using RaftCluster.Node.Http;

namespace RaftCluster.Tests.Node.Http;

/// <summary>An operation takes no query parameter that its description lacks.</summary>
public sealed class DescribedParameterTests
{
    /// <summary>Handlers look for these only to say why they refuse them.</summary>
    private static readonly string[] _explained =
    [
        "conflicts applies only to requests for the rows",
        "conflicts applies only to reads",
        "the values of kv have no columns",
    ];

    [Fact, Long]
    public async Task Parameter_that_is_not_described_is_rejected_as_unknown()
    {
        var names = NamesInSources().Except(RequestOptionNames.Parameters.Keys).ToList();
        Assert.Superset(new HashSet<string> { "n", "since", "where", "accept-loss" }, names.ToHashSet());
        await using var node = await ApiTour.StartAsync();
        var (tried, faults) = (new HashSet<string>(), new List<string>());
        foreach (var step in ApiTour.All)
        {
            // Each kind of table has its own handlers, so an operation is tried at each of its paths.
            if (tried.Add($"{step.Verb} {step.Target.Split('?')[0]}"))
            {
                var described = step
                    .Operation.GetProperty("parameters")
                    .EnumerateArray()
                    .Select(parameter => ApiDocument.Resolve(parameter).GetProperty("name").GetString());
                foreach (var name in names.Except(described))
                {
                    var probe = step with
                    {
                        Target = $"{step.Target}{(step.Target.Contains('?') ? '&' : '?')}{name}=1",
                    };
                    var answer = await probe.SendAsync(node);
                    if (
                        answer.Status != 400
                        || !_explained.Append($"'{name}' is not a parameter").Any(answer.Text.Contains)
                    )
                    {
                        faults.Add($"{probe.Verb} {probe.Target}: {answer.Status} {answer.Text}");
                    }
                }
            }

            await step.SendAsync(node);
        }

        Assert.True(faults.Count == 0, string.Join('\n', faults));
    }

    /// <summary>Every name that a handler takes from a query: a literal, or a constant of the same file.</summary>
    private static IEnumerable<string> NamesInSources()
    {
        var handlers = Repository
            .Sources("src/Node")
            .Where(source => source.Path.Contains("/Http/", StringComparison.Ordinal));
        foreach (var source in handlers)
        {
            foreach (Match call in Regex.Matches(source.Text, @"[Qq]uery\s*\.(?:Has|Take(?!Each)\w*)\(([^,)]+)"))
            {
                var argument = call.Groups[1].Value;
                var name =
                    argument[0] == '"'
                        ? argument.Trim('"')
                        : Regex.Match(source.Text, $"const string {Regex.Escape(argument)} = \"(.+)\"").Groups[1].Value;
                Assert.True(
                    name.Length > 0,
                    $"{source.Path}: the name in {call.Value}) is no literal and no constant of this file"
                );
                yield return name;
            }
        }
    }
}
