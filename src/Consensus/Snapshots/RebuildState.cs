using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>
/// Keeps a node's <see cref="RebuildPhase"/>, and saves each transition in the <see cref="StorePointer"/> before it
/// takes effect. In any phase but None, the node may have lost what it acknowledged. It then votes only to bootstrap a
/// new cluster, or by the end of its old log (<see cref="AsideLogs"/>).
/// </summary>
/// <remarks>
/// Any other transition violates an invariant:
/// <code>
/// event              from                                 to
/// OnEmptyDirectory   None                                 New
/// OnLogMissing       None                                 WithoutLog
/// OnLogReturned      WithoutLog                           None
/// OnCorruptRows      None, DamageRecorded                 DamageRecorded
///                    any other                            Clearing
/// OnReplayed         DamageRecorded                       None
/// OnReset            any                                  Clearing
/// OnLogQuarantined   Clearing                             CatchingUp
/// OnUndone           CatchingUp                           None
/// OnCaughtUp         New, WithoutLog, CatchingUp, None    None
///                    Clearing, DamageRecorded             unchanged
/// </code>
/// </remarks>
internal sealed class RebuildState(IDisk disk, string data, StorePointer initial)
{
    // Any thread may find corruption, also while another installs a snapshot or ends a rebuild.
    private readonly Lock _gate = new();

    public StorePointer Pointer { get; private set; } = initial;

    /// <summary>The node is either new or has lost its disk, and only the other nodes can tell which.</summary>
    public void OnEmptyDirectory() => Move(from: [RebuildPhase.None], to: RebuildPhase.New, reason: "");

    /// <summary>The log is gone, and with it the node's acknowledgements and its vote.</summary>
    public void OnLogMissing(string reason) => Move(from: [RebuildPhase.None], to: RebuildPhase.WithoutLog, reason);

    public void OnLogReturned() => Move(from: [RebuildPhase.WithoutLog], to: RebuildPhase.None, reason: "");

    /// <summary>
    /// The process is about to exit. The next start replaces the rows, even if they open without an error. It may rely
    /// on the log only if the node had lost nothing before.
    /// </summary>
    public void OnCorruptRows(string reason)
    {
        lock (_gate)
        {
            Save(
                Pointer.HasOwnLog
                    ? Pointer with
                    {
                        Phase = RebuildPhase.DamageRecorded,
                        Reason = reason,
                    }
                    : Cleared(reason)
            );
        }
    }

    /// <summary>The node has re-created its rows from its own log, in the directory of this name.</summary>
    public void OnReplayed(string rows)
    {
        lock (_gate)
        {
            Require(from: [RebuildPhase.DamageRecorded], to: RebuildPhase.None);
            Save(StorePointer.First with { Folder = rows });
        }
    }

    /// <summary>The node gives up its rows and its log, to be rebuilt from the others.</summary>
    public void OnReset(string reason)
    {
        lock (_gate)
        {
            Save(Cleared(reason));
        }
    }

    public void OnLogQuarantined() => Move(from: [RebuildPhase.Clearing], to: RebuildPhase.CatchingUp, Pointer.Reason);

    /// <summary>The node has its former rows and log again, and has acknowledged nothing without them.</summary>
    public void OnUndone(StorePointer former)
    {
        lock (_gate)
        {
            Require(from: [RebuildPhase.CatchingUp], to: RebuildPhase.None);
            Save(former);
        }
    }

    /// <summary>The node has caught up, or votes in a bootstrap. A new node may report both.</summary>
    public void OnCaughtUp()
    {
        lock (_gate)
        {
            if (!Pointer.UsesSyncMarker)
            {
                SyncMarker.Remove(disk, data); // It describes the log that was lost.
            }

            // Another thread may just have found new corruption, and be about to end the process.
            if (Pointer.Phase is not (RebuildPhase.Clearing or RebuildPhase.DamageRecorded))
            {
                Move(
                    from: [RebuildPhase.New, RebuildPhase.WithoutLog, RebuildPhase.CatchingUp, RebuildPhase.None],
                    to: RebuildPhase.None,
                    reason: ""
                );
            }
        }
    }

    /// <summary>A snapshot replaces the rows. That changes no phase, because later entries may be missing.</summary>
    public void OnInstalled(string rows, AppliedPosition position)
    {
        lock (_gate)
        {
            Save(Pointer with { Folder = rows, Index = position.Index, Term = position.Term });
        }
    }

    /// <summary>
    /// Whether a missing log is back, as after mounting its disk. It must be the original, not the one that was created
    /// in its place. The sync marker, a file beside the log, names the last synced segment and its salt (a random
    /// number), which tells them apart.
    /// </summary>
    public bool HasLogAgain()
    {
        if (
            Pointer.Phase != RebuildPhase.WithoutLog
            || SyncMarker.Read(disk, data) is not { } synced
            || LogFolder.IsGone(disk, data)
        )
        {
            return false;
        }

        var folder = Path.Combine(data, LogFolder.Name);
        return LogFolder.Segments(disk, folder).Contains(synced.Sequence)
            && LogFolder.SaltOf(disk, Path.Combine(folder, LogFolder.SegmentName(synced.Sequence))) == synced.Salt;
    }

    /// <inheritdoc cref="StorePointer.Restore"/>
    public bool RestorePointer()
    {
        lock (_gate)
        {
            return Pointer.Restore(disk, data);
        }
    }

    private void Move(RebuildPhase[] from, RebuildPhase to, string reason)
    {
        lock (_gate)
        {
            Require(from, to);
            Save(Pointer with { Phase = to, Reason = reason });
        }
    }

    private void Require(RebuildPhase[] from, RebuildPhase to) =>
        Invariant.Holds(
            Array.IndexOf(from, Pointer.Phase) >= 0,
            $"this step of a rebuild leads from {string.Join(" or ", from)} to {to}, but the phase is {Pointer.Phase}"
        );

    private void Save(StorePointer next)
    {
        next.Write(disk, data);
        Pointer = next;
    }

    // A rebuild switches to a new, empty directory, which begins with no snapshot.
    private StorePointer Cleared(string reason) =>
        Pointer.Phase == RebuildPhase.Clearing
            ? Pointer
            : new StorePointer(
                StoreFolders.NextRowsName(disk, data, Pointer),
                Index: 0,
                Term: 0,
                RebuildPhase.Clearing,
                reason
            );
}
