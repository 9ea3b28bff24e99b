namespace RaftCluster.Chaos.Scenarios;

/// <summary>The plan of one power loss run, derived from a seed.</summary>
/// <param name="Victims">The nodes whose power is cut, from 0.</param>
/// <param name="First">Those that are started first afterwards.</param>
/// <param name="Later">Those that are started when these have run for a while.</param>
/// <param name="After">How long the clients write before the power cut.</param>
/// <param name="Snapshot">How much of a snapshot a lagging node has at the power cut: 0 is none yet, and 1 is all of
/// it, so that it is being installed. Null if the log is not truncated and no node lags.</param>
/// <param name="OfReceiver">With a single victim: whether it is the snapshot's receiver instead of the usual
/// choice.</param>
internal sealed record PowerPlan(
    IReadOnlyList<int> Victims,
    IReadOnlyList<int> First,
    IReadOnlyList<int> Later,
    TimeSpan After,
    double? Snapshot,
    bool OfReceiver
)
{
    /// <summary>The probability that the power is cut after the entire snapshot has arrived.</summary>
    private const double Whole = 0.4;

    private static readonly TimeSpan _least = TimeSpan.FromMilliseconds(50);

    /// <summary>Creates one.</summary>
    /// <param name="options">The options.</param>
    /// <param name="number">The run's number: in every second one a node is sent a snapshot.</param>
    /// <param name="chance">The source of the other random choices.</param>
    public static PowerPlan Of(PowerOptions options, int number, Random chance)
    {
        var nodes = Enumerable.Range(0, options.Nodes).ToArray();
        chance.Shuffle(nodes);
        var after = _least + ((options.Writing - _least) * chance.NextDouble());
        var part = chance.NextDouble();
        double? snapshot =
            number % 2 == 0
                ? part < Whole
                    ? 1
                    : (part - Whole) / (1 - Whole)
                : null;
        var ofReceiver = snapshot is not null && chance.Next(2) == 0;
        if (options.Victims == Scenarios.Victims.One)
        {
            return new PowerPlan([nodes[0]], [nodes[0]], [], after, snapshot, ofReceiver);
        }

        var majority = (options.Nodes / 2) + 1;
        return new PowerPlan(
            [.. nodes.Order()],
            [.. nodes.Take(majority).Order()],
            [.. nodes.Skip(majority).Order()],
            after,
            snapshot,
            ofReceiver
        );
    }
}
