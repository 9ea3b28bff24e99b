using System.Text;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Simulation;

/// <summary>The quorums with which clients use a table. Each has its line in docs/replicate/leaderless.md.</summary>
internal enum Promise
{
    /// <summary>Majorities: each row is linearizable.</summary>
    Majority,

    /// <summary>w=all and r=1: a read shows the last acknowledged write, or a later one.</summary>
    WriteAll,

    /// <summary>w=1 and r=all: a read shows the latest acknowledged write, unless that went with a lost disk.</summary>
    ReadAll,

    /// <summary>w=1 and sloppy: only equal replicas must show a write, and it may go with a lost disk.</summary>
    Sloppy,
}

/// <summary>A table without a leader, and what its clients have done.</summary>
/// <param name="name">Its name.</param>
/// <param name="promise">The quorums of its requests.</param>
/// <param name="keepsVersions">Whether its rule is <c>record</c> rather than <c>newest</c>.</param>
/// <param name="skew">How far two clocks differ at most.</param>
internal sealed class SimulatedTable(string name, Promise promise, bool keepsVersions, TimeSpan skew)
{
    public const int PartitionCount = 4;

    private const int RowCount = 20;

    public string Name => name;

    public Promise Promise => promise;

    public bool KeepsVersions => keepsVersions;

    /// <summary>Its <c>n</c>; 0 for a table of all voters.</summary>
    public int Copies { get; set; }

    public RowHistory[] Rows { get; } =
    [.. Enumerable.Range(0, RowCount).Select(at => new RowHistory($"k{at}", promise, keepsVersions, skew))];

    public RowOptions Options =>
        promise switch
        {
            Promise.Majority => default,
            Promise.WriteAll => new RowOptions(W: RowOptions.All, R: 1),
            Promise.ReadAll => new RowOptions(W: 1, R: RowOptions.All),
            _ => new RowOptions(W: 1, R: 1, Sloppy: true),
        };

    public Operation Definition()
    {
        var placed = Copies > 0 ? $"\"partitions\":{PartitionCount},\"n\":{Copies}" : "";
        var rule = keepsVersions ? "record" : "newest";
        var json = $$"""{"leaderless":{ {{placed}} },"key":"given","conflicts":"{{rule}}"}""";
        return new Operation.Put(
            SystemTables.Tables,
            Encoding.UTF8.GetBytes(name),
            Encoding.UTF8.GetBytes(json),
            SystemTables.ContentType
        );
    }

    public void NoteLostDisk() => Array.ForEach(Rows, row => row.NoteLostDisk());

    public override string ToString() =>
        $"{name} ({promise}, {(keepsVersions ? "record" : "newest")}, {(Copies > 0 ? $"n={Copies}" : "all voters")})";
}
