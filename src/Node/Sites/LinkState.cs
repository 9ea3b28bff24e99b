using System.Collections.Immutable;
using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Sites;

/// <summary>How a link is. Its moments are of the node's steady clock.</summary>
/// <param name="Fault">Why it waits; null when it does not.</param>
/// <param name="Whole">The last moment of which all that the site had is here, or when the link began.</param>
internal sealed record LinkState(LinkFault? Fault, long Whole)
{
    /// <summary>When the site answered last; null for never.</summary>
    public long? Heard { get; init; }

    /// <summary>The version of its program; null before it answered.</summary>
    public string? Version { get; init; }

    /// <summary>How far its clock is ahead of this cluster's; null before it answered.</summary>
    public TimeSpan? ClockOffset { get; init; }

    /// <summary>How far the time of its history is ahead of its own clock.</summary>
    public TimeSpan HistoryAhead { get; init; }

    /// <inheritdoc cref="PageHead.MaxWeight"/>
    public long? MaxWeight { get; init; }

    /// <summary>How many of its revisions were not looked at yet.</summary>
    public long Behind { get; init; }

    /// <summary>The table that is being copied; null for none.</summary>
    public string? Copying { get; init; }

    /// <summary>The revision of this cluster up to which the site has the changes; null before it answered.</summary>
    public long? Confirmed { get; init; }

    /// <summary>The tables that the site shares with this one, as it said last.</summary>
    public ImmutableArray<ToldTable> Told { get; init; } = [];

    /// <summary>The site's last state of which everything is here, with the tables that are followed; null for none.</summary>
    public PageHead? Settled { get; init; }

    /// <summary>What the comparison that runs here has found so far; null when none runs.</summary>
    public ComparedRows? Comparing { get; init; }

    /// <summary>The number of the last comparison that the site has begun.</summary>
    public long RoundThere { get; init; }

    /// <summary>What the site's own last comparison found; null for none.</summary>
    public ComparedRows? ComparedThere { get; init; }

    /// <summary>The tables of which the site has heard, and which it does not share. Its rows differ then.</summary>
    /// <param name="shared">The tables that this site shares with it.</param>
    public List<string> FindRefused(IEnumerable<Table> shared) =>
    [
        .. shared.Where(table => table.Revision <= Confirmed).Select(static table => table.Name)
            .Except(Told.Select(static told => told.Name)),
    ];

    /// <summary>For how long something of the site may have been missing here.</summary>
    public TimeSpan Lag(TimeProvider time) => Fault is null && Behind == 0 && Copying is null ? TimeSpan.Zero : time.GetElapsedTime(Whole);
}
