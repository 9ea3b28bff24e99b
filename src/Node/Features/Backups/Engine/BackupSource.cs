using System.Collections.Immutable;
using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Membership;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Backups;

/// <summary>
/// Prepares full and incremental backups of this node's rows, for requests and for the schedule, and limits how many
/// run at once.
/// </summary>
/// <remarks>
/// A full backup is made from a checkpoint of the rows, and an increment from the change log of a read view. A segment
/// is an increment that leaves out the rows of tables without a leader. Preparing one fixes its content and its header,
/// and the caller then writes it. Where the caller has first waited for a read index, <c>caughtUpAt</c> is when that
/// wait started: the backup has every write that was acknowledged by then.
/// </remarks>
public sealed class BackupSource(
    NodeOptions options,
    History history,
    IConsensus consensus,
    IStateMachine store,
    IRowSnapshots snapshots,
    TimeProvider time
) : IDisposable
{
    public const int MaxConcurrent = 2;

    private readonly SemaphoreSlim _slots = new(MaxConcurrent);
    private readonly Lock _reportGate = new();
    private string? _finalHistoryId;

    /// <summary>The status of this node's scheduled backups; null if it has no schedule.</summary>
    internal BackupReport? Report { get; set; }

    /// <summary>The revision that this replica has applied.</summary>
    internal long Revision => store.Applied.Revision;

    /// <inheritdoc cref="IStateMachine.BackupIndex"/>
    internal long Index => store.BackupIndex;

    /// <summary>The leader's time in the last applied entry.</summary>
    internal DateTimeOffset AppliedTime => UnixTime.FromMicroseconds(store.Applied.Time);

    /// <summary>
    /// The random id that tells this cluster apart from an earlier one with the same members. It is null while it may
    /// still change: until a new cluster has committed a configuration with a state version above the first.
    /// </summary>
    /// <remarks>It is cached, because the configuration is uncommitted again during each change of members.</remarks>
    internal string? FinalHistoryId =>
        _finalHistoryId ??= consensus.Status
            is { StateVersion: > ConsensusOptions.FirstVersion, IsConfigurationCommitted: true }
            ? consensus.HistoryId.ToString("x16", CultureInfo.InvariantCulture)
            : null;

    /// <summary>
    /// A name for the headers of new backups, which tells them apart from another history's in the same folder; null if
    /// none is needed.
    /// </summary>
    internal string? Branch { get; set; }

    /// <inheritdoc cref="BackupHeader.Supersedes"/>
    internal ImmutableArray<long> Supersedes { get; set; }

    /// <summary>
    /// Gathers the rows of tables without a leader; null where there can be none. Its first argument says whether fewer
    /// replicas than a majority are enough.
    /// </summary>
    internal Func<bool, CancellationToken, Task<IReplicaRows?>>? GatherLeaderlessRows { get; set; }

    /// <summary>Whether the log has writes from before the node's start that the rows still lack.</summary>
    internal Func<bool> LacksEarlierWrites { get; init; } = static () => false;

    /// <summary>Whether the node began with an empty directory, and has never caught up since.</summary>
    internal bool HasNeverCaughtUp => consensus.Status.IsNew;

    /// <summary>Receives the corruption that a backup has found.</summary>
    internal Action<StorageException>? OnCorruption { get; init; }

    /// <summary>The node and history that these backups belong to.</summary>
    internal BackupOwner Owner =>
        new(
            options.Cluster,
            history.ClusterId.ToString("x16", CultureInfo.InvariantCulture),
            history.Epoch,
            options.Node
        );

    /// <summary>
    /// Acquires a backup slot; false if all are in use. On success the caller must call <see cref="Leave"/>.
    /// </summary>
    public bool TryEnter() => _slots.Wait(0, CancellationToken.None);

    public Task EnterAsync(CancellationToken token) => _slots.WaitAsync(token);

    public void Leave() => _slots.Release();

    public void Dispose() => _slots.Dispose();

    /// <summary>
    /// Returns whether an exception is a failure of files, and reports corruption. Only the backup fails: the node may
    /// have the last readable copy of its rows, so scrubbing decides whether it exits.
    /// </summary>
    internal bool HandleFailure(Exception failure)
    {
        if (failure is StorageException { Fault: StorageFault.Corrupt } corruption)
        {
            OnCorruption?.Invoke(corruption);
        }

        return failure is IOException or UnauthorizedAccessException or StorageException;
    }

    /// <summary>Changes the status atomically, because two tasks contribute to it.</summary>
    internal void UpdateReport(Func<BackupReport, BackupReport> change)
    {
        lock (_reportGate)
        {
            Report = change(Report!);
        }
    }

    /// <summary>Whether an increment since a revision is possible now.</summary>
    internal bool HasHistorySince(long since)
    {
        using var view = store.Read();
        return RejectionOf(since, view) is null;
    }

    /// <summary>When a revision was made, in microseconds since 1970; null if it is not in the history.</summary>
    internal long? TimeOfRevision(long revision)
    {
        using var view = store.Read();
        if (revision < Math.Max(1, view.OldestRevision) || revision > view.Position.Revision)
        {
            return null;
        }

        using var changes = view.Changes(new ChangePosition(revision));
        return changes.NextTransaction() && changes.Revision == revision ? changes.Time : null;
    }

    /// <summary>
    /// Gives the next backup a higher log index than all earlier ones, by committing an empty transaction. Writes to
    /// leaderless tables make no entries, so otherwise only the clocks would show which backup has the newer rows.
    /// </summary>
    internal async Task AdvanceLogAsync(TimeSpan wait, CancellationToken token)
    {
        if (new TableRouter(store).Leaderless.Count == 0)
        {
            return;
        }

        using var limit = new CancellationTokenSource(wait, time);
        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, token);
        try
        {
            var empty = EntryCodec.EncodeTransaction(Transaction.Of());
            var leader = await consensus.WaitForLeaderAsync(expiry.Token);
            if (leader.Id == options.Node)
            {
                _ = await consensus.ProposeAsync(empty, Durability.Quorum, expiry.Token);
            }
            else
            {
                _ = await consensus.ProposeToAsync(leader, [empty], wait, authorizedAt: long.MaxValue, expiry.Token);
            }

            // If the leader has changed instead, its first entry serves as well.
            _ = await ReadBarrier.WaitAsync(consensus, expiry.Token);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            // A cluster that can't commit needs its backup all the more.
        }
    }

    /// <summary>Takes a view, and prepares a segment up to its revision. It needs no backup slot.</summary>
    /// <param name="since">The revision that the segment follows.</param>
    /// <param name="caughtUpAt">When the caller asked for the read index.</param>
    /// <exception cref="IOException">The history since that revision has just been dropped.</exception>
    internal PreparedBackup PrepareSegment(long since, DateTimeOffset caughtUpAt) =>
        PrepareChanges(since, BackupHeader.Segment, at => TimeOf(at, caughtUpAt), leaderlessRows: null, out _)
        ?? throw new IOException($"the history since revision {since} was compacted");

    /// <summary>Takes a checkpoint, and prepares a full backup of it.</summary>
    /// <param name="caughtUpAt">When the caller asked for the read index; null for now.</param>
    /// <exception cref="StorageException">The checkpoint failed.</exception>
    internal async Task<PreparedBackup> PrepareFullAsync(
        CancellationToken token,
        LeaderlessBackupOptions replicaOptions = default,
        DateTimeOffset? caughtUpAt = null
    )
    {
        caughtUpAt ??= time.GetUtcNow();
        var copy = await snapshots.TakeCopyAsync(token);
        var createdAt = TimeOf(copy.Position, caughtUpAt);
        try
        {
            var leaderlessRows = await GatherLeaderlessRowsAsync(token, replicaOptions);
            var (oldest, access) = RowStore.Inspect(
                copy.Folder,
                static rows => (rows.OldestRevision, AccessSummary.Encode(rows))
            );
            BackupFile[] first = access is null ? [] : [new(AccessSummary.FileName, access.Length)];
            var header = Header(BackupHeader.Full, createdAt).At(copy.Position, oldest) with
            {
                Files = [.. first, .. copy.Files.Select(file => new BackupFile(file.Name, file.Length))],
            };
            header = leaderlessRows?.AddTo(header) ?? header;
            return new PreparedBackup(
                header,
                snapshots.CopyRate,
                copy,
                (writer, stop) =>
                    BackupContent.WriteFullAsync(
                        writer,
                        header,
                        copy.Folder,
                        stop,
                        leaderlessRows,
                        copy.Verified,
                        access
                    )
            )
            {
                Revoked = copy.Revoked,
                Verified = copy.Verified,
            };
        }
        catch
        {
            copy.Dispose();
            throw;
        }
    }

    /// <summary>Takes a view, and prepares an increment up to its revision.</summary>
    /// <param name="since">The base revision: 0, or one that is still readable.</param>
    /// <param name="leaderlessRows">The result of <see cref="GatherLeaderlessRowsAsync"/>.</param>
    /// <param name="rejection">Why no increment is possible, if the result is null.</param>
    /// <param name="caughtUpAt">When the caller asked for the read index; null for now.</param>
    internal PreparedBackup? PrepareIncrement(
        long since,
        BackupReplicas? leaderlessRows,
        out IncrementRejection? rejection,
        DateTimeOffset? caughtUpAt = null
    ) => PrepareChanges(since, BackupHeader.Increment, at => TimeOf(at, caughtUpAt), leaderlessRows, out rejection);

    /// <summary>
    /// The time that a backup at a position gets: the latest moment up to which it has every acknowledged write. That
    /// is <c>caughtUpAt</c>, or the time of its last entry if that is later. The entry has the leader's time, so the
    /// result is capped by this node's clock.
    /// </summary>
    private DateTimeOffset TimeOf(AppliedPosition position, DateTimeOffset? caughtUpAt)
    {
        var now = time.GetUtcNow();
        var latest = new[] { caughtUpAt ?? now, UnixTime.FromMicroseconds(position.Time) }.Max();
        return latest < now ? latest : now;
    }

    /// <summary>Why a view can't give an increment since a revision; null if it can.</summary>
    private static IncrementRejection? RejectionOf(long since, IRowReader view)
    {
        if (since > view.Position.Revision)
        {
            return new IncrementRejection(view.Position.Revision, Oldest: null);
        }

        // An increment has consecutive revisions, so it can't cross those that a restore has skipped.
        var oldest = Math.Max(view.OldestRevision, Notes.SkippedToOf(view));

        // There is no revision 0, so a history that begins with revision 1 is complete.
        var hasWholeHistory = since <= 0 && oldest <= 1;
        return since < oldest && !hasWholeHistory ? new IncrementRejection(view.Position.Revision, oldest) : null;
    }

    /// <summary>Prepares an increment or a segment. Returns null, and the reason, if that is not possible.</summary>
    private PreparedBackup? PrepareChanges(
        long since,
        string kind,
        Func<AppliedPosition, DateTimeOffset> timeOf,
        BackupReplicas? leaderlessRows,
        out IncrementRejection? rejection
    )
    {
        var view = store.Read();
        rejection = RejectionOf(since, view);
        if (rejection is not null)
        {
            view.Dispose();
            return null;
        }

        var header = Header(kind, timeOf(view.Position)).At(view.Position, view.OldestRevision) with { Since = since };
        header = leaderlessRows?.AddTo(header) ?? header;
        var hold = snapshots.HoldView();
        var backup = new PreparedBackup(
            header,
            snapshots.CopyRate,
            new BackupResources(view, hold),
            (writer, stop) => BackupContent.WriteIncrementAsync(writer, header, view, stop, leaderlessRows)
        )
        {
            Revoked = hold.Revoked,
        };
        hold.Progress = () => backup.WrittenBytes;
        return backup;
    }

    /// <summary>
    /// Gathers the rows of tables without a leader. Even an increment has all of them, because they have no common
    /// history.
    /// </summary>
    /// <returns>Null when there are no such tables.</returns>
    internal async Task<BackupReplicas?> GatherLeaderlessRowsAsync(
        CancellationToken token,
        LeaderlessBackupOptions replicaOptions = default
    )
    {
        if (GatherLeaderlessRows is null)
        {
            return null;
        }

        try
        {
            var rows = await GatherLeaderlessRows(replicaOptions.IsLocal, token);
            return rows is null ? null : new BackupReplicas(rows, time);
        }
        catch (MissingReplicasException missing) when (replicaOptions.AllowsPartial)
        {
            return new BackupReplicas(missing.ReadOthers(), time) { Missing = missing.Tables };
        }
    }

    /// <summary>What a prepared backup holds until it is disposed.</summary>
    private sealed class BackupResources(params IDisposable?[] parts) : IDisposable
    {
        public void Dispose() => Array.ForEach(parts, part => part?.Dispose());
    }

    /// <summary>A header whose position is still 0. The caller fills that in with <c>At</c>.</summary>
    private BackupHeader Header(string kind, DateTimeOffset createdAt)
    {
        var status = consensus.Status;
        using var rows = store.Read();
        return new BackupHeader
        {
            Kind = kind,
            // A node below the floor makes backups too, and writes the same kinds of parts.
            StateVersion = Math.Max(status.StateVersion, EntryFormats.Floor),
            RequiresTokens = options.Security.Admins is not null,
            RequiresClientCertificates = options.Tls is { IsClientRequired: true },
            Production = options.IsProduction,
            Cluster = options.Cluster,
            ClusterId = history.ClusterId.ToString("x16", CultureInfo.InvariantCulture),
            Epoch = history.Epoch,
            HistoryId = FinalHistoryId,
            Branch = Branch,
            LastTimelines = BackupHeader.LastTimelinesOf(rows),
            FirstWriteTime = status.FirstWriteTime,
            Supersedes = kind == BackupHeader.Segment ? default : Supersedes,
            Node = options.Node,
            Product = Product.Version,
            CreatedAt = createdAt,
            Revision = 0,
            OldestRevision = 0,
            Index = 0,
            Term = 0,
            CurrentTerm = status.Term,
            Time = 0,
            StateHash = "",
            Members =
            [
                .. status.Members.Select(member => new BackupMember(
                    member.Member.Id,
                    MemberWords.Of(member.Configured.Role),
                    Addresses.Format(member.Member.Url),
                    member.Member.Peer.ToString()
                )),
            ],
        };
    }
}

/// <summary>Why an increment since a revision is not possible.</summary>
/// <param name="Oldest">
/// The oldest possible base revision, if the requested one was compacted; null if the requested one is in the future.
/// </param>
internal sealed record IncrementRejection(long Revision, long? Oldest);
