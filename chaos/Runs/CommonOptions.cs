using System.CommandLine;
using System.Globalization;

namespace RaftCluster.Chaos.Runs;

/// <summary>The options that <c>run</c>, <c>soak</c> and <c>test</c> share.</summary>
internal sealed class CommonOptions(string defaultFaults)
{
    private readonly Option<int> _nodes = new Option<int>("--nodes")
    {
        Description = "How many nodes: 3, 5 or 7.",
        DefaultValueFactory = _ => 3,
    }.AcceptOnlyFromAmong("3", "5", "7");

    private readonly Option<int> _seed = new("--seed")
    {
        Description = "Decides which fault comes when, and how long it lasts.",
        DefaultValueFactory = _ => 1,
    };

    private readonly Option<string> _faults = new("--faults")
    {
        Description = "The faults to inject: comma-separated names (see 'list'), all, or none.",
        DefaultValueFactory = _ => defaultFaults,
    };

    private readonly Option<string?> _scenario = new("--scenario")
    {
        Description = "A file with a schedule of faults, which replaces the schedule from --seed.",
    };

    private readonly Option<string?> _folder = new("--folder")
    {
        Description = "A new directory for history, logs and report; by default a temporary one.",
    };

    private readonly Option<string?> _program = new("--program")
    {
        Description = "The raftcluster-node binary to run instead of the bundled one.",
    };

    /// <summary>Makes an option that takes a duration.</summary>
    public static Option<TimeSpan> Time(string name, string description, TimeSpan byDefault) =>
        new(name)
        {
            Description = description,
            DefaultValueFactory = _ => byDefault,
            CustomParser = result =>
            {
                if (RunCommand.Time(result.Tokens[0].Value) is { } time)
                {
                    return time;
                }

                result.AddError($"{name} '{result.Tokens[0].Value}' must be a duration from 10s to 24h.");
                return default;
            },
        };

    public void AddTo(Command command, bool isShapeFixed = false) =>
        Array.ForEach<Option>(
            isShapeFixed ? [_seed, _faults, _folder, _program] : [_nodes, _seed, _faults, _scenario, _folder, _program],
            command.Add
        );

    public RunOptions Read(ParseResult parsed, TimeSpan time) =>
        new()
        {
            Nodes = parsed.GetValue(_nodes),
            Time = time,
            Seed = parsed.GetValue(_seed),
            Faults = parsed.GetRequiredValue(_faults).Trim().ToLowerInvariant(),
            Scenario = parsed.GetValue(_scenario),
            Folder = Path.GetFullPath(parsed.GetValue(_folder) is { Length: > 0 } folder ? folder : NewFolder()),
            Program = parsed.GetValue(_program),
        };

    /// <summary>Nodes load a library from the folder, so other users must not be able to guess its name.</summary>
    private static string NewFolder() =>
        Path.Combine(
            Path.GetTempPath(),
            string.Create(
                CultureInfo.InvariantCulture,
                $"raftcluster-chaos-{DateTime.UtcNow:yyyyMMdd-HHmmss}-{Path.GetRandomFileName()[..8]}"
            )
        );
}
