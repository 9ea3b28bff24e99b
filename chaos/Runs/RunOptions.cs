using System.Globalization;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.Network;
using RaftCluster.Chaos.Soak;

namespace RaftCluster.Chaos.Runs;

/// <summary>The options of a chaos run.</summary>
internal sealed record RunOptions
{
    /// <summary>How many nodes.</summary>
    public required int Nodes { get; init; }

    /// <summary>How many read replicas join them.</summary>
    public int Replicas { get; init; }

    /// <summary>How long faults are injected.</summary>
    public required TimeSpan Time { get; init; }

    /// <summary>Seeds all random choices.</summary>
    public required int Seed { get; init; }

    /// <summary>Which faults, as they were named.</summary>
    public required string Faults { get; init; }

    /// <summary>The scenario file; null if the schedule is derived from the seed.</summary>
    public string? Scenario { get; init; }

    /// <summary>The multiplier for the number of clients.</summary>
    public int Load { get; init; } = 1;

    /// <summary>Whether the faults that kill all nodes or cut all power occur many times as often as usual.</summary>
    public bool Cycles { get; init; }

    /// <summary>Whether the tables without a leader are placed, and their partitions move all the time.</summary>
    public bool Placed { get; init; }

    /// <summary>Whether clients also use a table with indexes.</summary>
    public bool Indexes { get; init; }

    /// <summary>Whether clients pause longer and elections wait longer, for a slow machine.</summary>
    public bool Slow { get; init; }

    /// <summary>What the network between nodes is made of.</summary>
    public NetworkKind Network { get; init; }

    /// <summary>How far apart the nodes are: a name that <see cref="Distance"/> knows.</summary>
    public string Links { get; init; } = Distance.Near;

    /// <summary>Where everything goes: a new folder.</summary>
    public required string Folder { get; init; }

    /// <summary>The node's program; null for the one of this working copy.</summary>
    public string? Program { get; init; }

    /// <summary>The mutant that the nodes run; null for none.</summary>
    public string? Mutant { get; init; }

    /// <summary>Further options of every node.</summary>
    public IReadOnlyList<string> NodeOptions { get; init; } = [];

    /// <summary>The user's command, which replaces the workloads; null for <c>run</c>.</summary>
    public IReadOnlyList<string>? Application { get; init; }

    /// <summary>The setup of a soak test; null for other runs.</summary>
    public SoakSetup? Soak { get; init; }

    /// <summary>The multiplier for the clients' pauses. In a soak test, it bounds the size of the history.</summary>
    public int Rest => Soak is null ? (Slow ? 15 : 1) : (Slow ? 40 : 15);

    /// <summary>
    /// How often nodes compare and sweep their leaderless tables. Each pass reads all rows, so a soak test, whose tables
    /// grow for long, has few. With the default of an hour, it would never see a tombstone dropped.
    /// </summary>
    public TimeSpan CompareEvery =>
        TimeSpan.FromSeconds(Math.Max(Slow ? 10 : 2, Soak is null ? 0 : (int)(60 * (Time / SoakRun.FullTime))));

    /// <summary>The command line that repeats it.</summary>
    public string Command => Soak is null ? RunLine : SoakLine;

    private string SoakLine =>
        $"{Installation.Command} soak --time {Time.TotalSeconds:0}s --seed {Seed} {(Slow ? "--slow " : "")}"
        + $"{Installation.Quote("--faults", Faults)}{ProgramArgument(Program)}";

    private string RunLine =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"{Installation.Command} {(Application is null ? "run --time" : "test --timeout")} "
                + $"{Math.Max(10, Time.TotalSeconds):0}s --nodes {Nodes} --seed {Seed} "
                + $"{(Placed ? "--placed " : "")}{(Indexes ? "--indexes " : "")}{(Slow ? "--slow " : "")}"
                + $"{Installation.Quote(Scenario is null ? "--faults" : "--scenario", Scenario ?? Faults)}"
                + $"{(Load == 1 ? "" : $" --load {Load}")}{(Cycles ? " --cycles" : "")}"
                + $"{(Network == NetworkKind.Namespaces ? " --network namespaces" : "")}"
                + $"{(Replicas == 0 ? "" : $" --replicas {Replicas}")}"
                + $"{(Links == Distance.Near ? "" : $" --links {Links}")}"
                + $"{(Mutant is null ? "" : $" --mutant {Mutant}")}{ProgramArgument(Program)}"
        ) + (Application is null ? "" : $" {Installation.Quote([.. NodeArguments, "--", .. Application])}");

    private IEnumerable<string> NodeArguments =>
        NodeOptions.SelectMany(option => new[] { "--node-option", option[2..] });

    /// <summary>The option <c>--program</c> for a shell, with a space before it; empty for null.</summary>
    public static string ProgramArgument(string? program) =>
        program is null ? "" : $" --program {Installation.Quote(program)}";
}

/// <summary>A fault and the time at which it is scheduled.</summary>
/// <param name="At">When, since the faults began.</param>
/// <param name="Fault">The fault.</param>
/// <param name="Hold">For how long.</param>
/// <param name="Seed">Decides what is left to chance.</param>
/// <param name="Waits">Whether it waits for the earlier faults to end, if they take longer than planned.</param>
internal sealed record PlannedFault(TimeSpan At, Fault Fault, TimeSpan Hold, int Seed, bool Waits = false);
