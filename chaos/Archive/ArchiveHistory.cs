using System.Collections.Concurrent;
using RaftCluster.Chaos.Sites;

namespace RaftCluster.Chaos.Archive;

/// <summary>
/// The history of an archive run up to the moment the disks were wiped. All times are from this machine's clock.
/// </summary>
internal sealed class ArchiveHistory
{
    /// <summary>The tables that the clients write: an ordinary one, a shared one, and one without a leader.</summary>
    public const string OrdinaryTable = "jobs",
        SharedTable = "orders",
        LeaderlessTable = "carts";

    /// <summary>The clients' writes. Each key is put once, and deleted at most once.</summary>
    public ConcurrentQueue<ArchiveWrite> Writes { get; } = [];

    /// <summary>When the worker first tried to settle each event of the subscription.</summary>
    public ConcurrentDictionary<(string Key, long Revision), DateTimeOffset> Settled { get; } = [];

    /// <summary>The full backups and increments that the nodes have reported as stored.</summary>
    public ConcurrentDictionary<long, DateTimeOffset> BackupTimes { get; } = [];

    /// <summary>The cluster's change feed, which has the revision and the time of each write.</summary>
    public List<ArchiveChange> Feed { get; } = [];
}

/// <summary>A client's put or delete.</summary>
internal sealed record ArchiveWrite(
    string Table,
    string Key,
    bool IsDelete,
    Fate Fate,
    DateTimeOffset Begin,
    DateTimeOffset End
);

/// <summary>One change of the feed.</summary>
internal sealed record ArchiveChange(long Revision, DateTimeOffset At, string Table, string Key, bool IsDelete);

/// <summary>The state that was read from a restored cluster.</summary>
/// <param name="Rows">The column <c>v</c> of each row. Clients write the row's key into it.</param>
/// <param name="SubscriptionState">The subscription's state before it was resumed.</param>
/// <param name="Events">The events that the subscription then delivered.</param>
internal sealed record RestoredState(
    IReadOnlyDictionary<(string Table, string Key), string> Rows,
    string SubscriptionState,
    IReadOnlySet<(string Key, long Revision)> Events
);
