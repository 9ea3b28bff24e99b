namespace RaftCluster.StateMachine.Earlier;

/// <summary>
/// Which rules apply a log entry, by its format. An entry keeps the rules of its format for good: replicas apply one
/// log at different times, and must reach the same bytes. All of these are true for the newest format.
/// </summary>
internal readonly struct EntryRules(byte format)
{
    /// <summary>It may have transactions of several operations, and envelopes.</summary>
    public bool HasTransactions => format >= 2;

    /// <summary>It may remove a range of any size at a fixed cost.</summary>
    public bool HasClearings => format >= 4;

    /// <summary>The store may move to the format that keeps superseded versions by time.</summary>
    public bool UsesNewestStore => format >= 4;

    /// <summary>Its revisions are recorded in <see cref="Timelines"/>.</summary>
    public bool RecordsTimelines => format >= 7;

    /// <summary>A clear of a table's last rows clears its indexes too.</summary>
    public bool EmptiesIndexes => format >= 8;

    /// <summary>The violation of a unique index names its operation.</summary>
    public bool NamesViolations => format >= 8;

    /// <summary>It may end with the tags of forwarded transactions.</summary>
    public bool HasAttemptTags => format >= 9;

    /// <summary>A failover moves guards, and a site records its revocations.</summary>
    public bool RecordsHandovers => format >= 9;

    /// <summary>A drop leaves its table's leases for later, and the end of a large lease hides its rows.</summary>
    public bool DropsLazily => format >= 10;

    /// <summary>A failed patch names its step, path and cause.</summary>
    public bool NamesMismatches => format >= 10;

    /// <summary>A marked retry from another site is recognized without a failover.</summary>
    public bool RecognizesMarkedRetries => format >= 10;

    /// <summary>The lease of a row's TTL has a mark until it is first renewed.</summary>
    public bool MarksDeadlines => format >= 11;

    /// <summary>The change log and a shared row's tombstone say whether the row's lease ran out.</summary>
    public bool RecordsExpiries => format >= 11;

    /// <summary>A marked retry fails if the outcome of its first attempt may have been evicted.</summary>
    public bool TracksEvictions => format >= 11;

    /// <summary>A raise of fences and lease ids gives generated keys no offset.</summary>
    public bool RaisesOnlyIds => format >= 11;

    /// <summary>A proxy lease takes only rows of tables that the site of its client's lease shares.</summary>
    public bool ChecksProxyLeases => format >= 11;
}
