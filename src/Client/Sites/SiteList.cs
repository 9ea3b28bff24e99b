namespace RaftCluster.Client;

/// <summary>This cluster and the others that it shares tables with.</summary>
public sealed record SiteList
{
    /// <summary>What the others call this cluster; null before it has a name.</summary>
    public string? Name { get; init; }

    /// <summary>How many rows of shared tables have several versions.</summary>
    public long Conflicts { get; init; }

    /// <summary>How many versions lost, and are kept to be read.</summary>
    public long Lost { get; init; }

    /// <summary>Its first id, which a restore keeps; null before it has a name.</summary>
    public string? Lineage { get; init; }

    /// <summary>The version of the leader's program.</summary>
    public string? Version { get; init; }

    /// <summary>For how long history is kept for a site that is away, in milliseconds.</summary>
    public long BacklogLimitMs { get; init; }

    /// <summary>Sites that tables are shared with, and that are not linked.</summary>
    public IReadOnlyList<string> Unlinked { get => field ?? []; init; }

    /// <summary>Risks for shared rows that stop no link, each as a sentence with what to do.</summary>
    public IReadOnlyList<string> Warnings { get => field ?? []; init; }

    /// <summary>The others, by name.</summary>
    public IReadOnlyList<SiteInfo> Items { get => field ?? []; init; }
}

/// <summary>Another cluster that tables are shared with.</summary>
public sealed record SiteInfo
{
    /// <summary>Its name.</summary>
    public required string Name { get; init; }

    /// <summary>The HTTP APIs of its nodes.</summary>
    public IReadOnlyList<Uri> Urls { get; init; } = [];

    /// <summary>How long ago it answered, in milliseconds; null for never.</summary>
    public long? HeardMsAgo { get; init; }

    /// <summary>How many of its revisions were not looked at yet.</summary>
    public long Behind { get; init; }

    /// <summary>For how long something of it has been missing here, in milliseconds.</summary>
    public long LagMs { get; init; }

    /// <summary>How many revisions of this cluster it has not confirmed.</summary>
    public long Backlog { get; init; }

    /// <summary>The age of the oldest of them, in milliseconds.</summary>
    public long BacklogMs { get; init; }

    /// <summary>How far its clock is ahead, in milliseconds; null before it answered.</summary>
    public long? ClockOffsetMs { get; init; }

    /// <summary>The version of its program; null before it answered.</summary>
    public string? Version { get; init; }

    /// <summary>Its first id, which a restore keeps; null before it answered.</summary>
    public string? Lineage { get; init; }

    /// <summary>The tables that are shared with it.</summary>
    public IReadOnlyList<string> Tables { get => field ?? []; init; }

    /// <summary>Those of <see cref="Tables"/> that it has heard of, and does not share.</summary>
    public IReadOnlyList<string> Refused { get => field ?? []; init; }

    /// <summary>The table that is being copied from it; null for none.</summary>
    public string? Copying { get; init; }

    /// <summary>How far the rows of both were compared; null from nodes of older versions.</summary>
    public SiteComparison? Comparison { get; init; }

    /// <summary>Why the link waits, as a sentence; null when it does not.</summary>
    public string? Waits { get; init; }

    /// <summary>The same in a word, as <c>unreachable</c>, <c>refused</c>, <c>clock</c> or <c>definition</c>; null when the link does not wait.</summary>
    public string? Reason { get; init; }
}
