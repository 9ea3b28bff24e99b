namespace RaftCluster.StateMachine.Storage;

internal enum Family
{
    /// <summary>The current version of each row.</summary>
    Rows,

    /// <summary>Superseded versions and tombstones, by row.</summary>
    History,

    /// <summary>What each revision changed.</summary>
    Changes,

    /// <summary>Format, applied position, compaction floor.</summary>
    Meta,

    /// <summary>Which rows are listed with which lease.</summary>
    LeaseRows,

    /// <summary>Outcomes stored under idempotency keys.</summary>
    Keys,

    /// <summary>Superseded versions, by time: see <see cref="FormerVersions"/>.</summary>
    Former,
}
