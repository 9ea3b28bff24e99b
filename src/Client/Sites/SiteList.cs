namespace RaftCluster.Client;

/// <summary>This cluster and the others that it shares tables with.</summary>
public sealed record SiteList
{
    /// <summary>This cluster's site name; null if it has none yet.</summary>
    public string? Name { get; init; }

    /// <summary>How many rows of shared tables have several versions.</summary>
    public long Conflicts { get; init; }

    /// <summary>How many versions a conflict rule has discarded. They are kept, and can still be read.</summary>
    public long Lost { get; init; }

    /// <summary>This cluster's original id, which a restore preserves; null before it has a site name.</summary>
    public string? Lineage { get; init; }

    /// <summary>The version of the leader's program.</summary>
    public string? Version { get; init; }

    /// <summary>The newest format of changes that this site takes.</summary>
    public int Format { get; init; }

    /// <summary>How long history is retained for an unreachable site, in milliseconds.</summary>
    public long BacklogLimitMs { get; init; }

    /// <summary>Sites that tables are shared with, and that are not linked.</summary>
    public IReadOnlyList<string> Unlinked
    {
        get => field ?? [];
        init;
    }

    /// <summary>Warnings about shared rows that do not stop any link, each with advice.</summary>
    public IReadOnlyList<string> Warnings
    {
        get => field ?? [];
        init;
    }

    /// <summary>The tables whose sharing has ended in the last 24 hours.</summary>
    public IReadOnlyList<UnsharedTable> Unshared
    {
        get => field ?? [];
        init;
    }

    /// <summary>The failovers between sites that have not ended.</summary>
    public IReadOnlyList<SiteFailoverInfo> Failovers
    {
        get => field ?? [];
        init;
    }

    /// <summary>Why clients of shared tables should avoid this site; null if it is fit.</summary>
    public string? Unfit { get; init; }

    /// <summary>
    /// The tables in which this site writes none of the rows whose home it is, until it has caught up with all other
    /// sites. <see cref="SiteCatalog.ResumeAsync"/> ends that wait.
    /// </summary>
    public IReadOnlyList<string> Held
    {
        get => field ?? [];
        init;
    }

    /// <summary>The other sites, in order of name.</summary>
    public IReadOnlyList<SiteInfo> Items
    {
        get => field ?? [];
        init;
    }
}

/// <summary>A table whose sharing has ended.</summary>
/// <param name="Table">Its name.</param>
/// <param name="At">When the sharing ended at this site.</param>
/// <param name="Implied">
/// Whether the sharing may have ended by accident: a definition omitted <c>sites</c>, and no later one has stated them.
/// </param>
public sealed record UnsharedTable(string Table, DateTimeOffset At, bool Implied);

/// <summary>One site's failover to another, until its failback has ended.</summary>
/// <param name="Site">The site that is or becomes a standby.</param>
/// <param name="To">The site that takes over.</param>
/// <param name="Phase">
/// <c>preparing</c>, <c>stopping</c> and <c>stopped</c> lead to <c>standby</c>, in which <paramref name="To"/> serves.
/// A failback has <c>returning</c>, <c>ready</c> and <c>returned</c>.
/// </param>
/// <param name="Forced">Whether it did not wait for the site's last writes.</param>
/// <param name="At">When it was requested.</param>
/// <param name="Waits">Why the phase does not advance; null if nothing holds it.</param>
public sealed record SiteFailoverInfo(
    string Site,
    string To,
    string Phase,
    bool Forced,
    DateTimeOffset At,
    string? Waits = null
);

/// <summary>Another cluster that tables are shared with.</summary>
public sealed record SiteInfo
{
    /// <summary>Its name.</summary>
    public required string Name { get; init; }

    /// <summary>The HTTP APIs of its nodes.</summary>
    public IReadOnlyList<Uri> Urls { get; init; } = [];

    /// <summary>The milliseconds since the site last responded; null if it never has.</summary>
    public long? HeardMsAgo { get; init; }

    /// <summary>The number of the site's revisions that have not been processed here yet.</summary>
    public long Behind { get; init; }

    /// <summary>The replication lag from the site, in milliseconds.</summary>
    public long LagMs { get; init; }

    /// <summary>How many revisions of this cluster it has not confirmed.</summary>
    public long Backlog { get; init; }

    /// <summary>The age of the oldest of them, in milliseconds.</summary>
    public long BacklogMs { get; init; }

    /// <summary>How far its clock is ahead, in milliseconds; null before it has responded.</summary>
    public long? ClockOffsetMs { get; init; }

    /// <summary>The version of its program; null before it has responded.</summary>
    public string? Version { get; init; }

    /// <summary>The newest format of changes that it takes.</summary>
    public int Format { get; init; }

    /// <summary>The site's original id, which a restore preserves; null before it has responded.</summary>
    public string? Lineage { get; init; }

    /// <summary>The tables that are shared with it.</summary>
    public IReadOnlyList<string> Tables
    {
        get => field ?? [];
        init;
    }

    /// <summary>The tables among <see cref="Tables"/> that the site knows of but does not share.</summary>
    public IReadOnlyList<string> Refused
    {
        get => field ?? [];
        init;
    }

    /// <summary>The table that is being copied from it; null for none.</summary>
    public string? Copying { get; init; }

    /// <summary>How far the rows of both were compared.</summary>
    public SiteComparison? Comparison { get; init; }

    /// <summary>Why replication from the site is stalled, as a sentence; null if it is not.</summary>
    public string? Waits { get; init; }

    /// <summary>
    /// A short code for <see cref="Waits"/>, such as <c>unreachable</c>, <c>refused</c>, <c>clock</c> or
    /// <c>definition</c>; null if the link is not waiting.
    /// </summary>
    public string? Reason { get; init; }
}
