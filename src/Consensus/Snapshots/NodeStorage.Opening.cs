using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Snapshots;

// This part checks that the files belong together, and only then opens the rows for writing.
public sealed partial class NodeStorage
{
    /// <summary>
    /// Makes one attempt to open the stores. With <paramref name="mayRebuild"/>, damage throws a <see
    /// cref="DamageException"/> instead of ending the process.
    /// </summary>
    private static async Task<NodeStorage> OpenStoresAsync(
        StoreFolders folders,
        ConfigurationStore configurations,
        string logFolder,
        SegmentedLogOptions options,
        Action<int, string> stop,
        bool mayRebuild
    )
    {
        var votes = VoteStore.Open(logFolder, stop);
        RowStore? rows = null;
        SegmentedLog? log = null;
        try
        {
            // Read the rows and the log in parallel: both wait for the disk, and neither needs the other.
            var probing = Task.Run(() => OnRows(StoreProbe.PositionOfRows, folders.Current, mayRebuild));
            AppliedPosition applied;
            try
            {
                log = OpenLog(
                    logFolder,
                    options,
                    configurations,
                    stop,
                    mayRebuild,
                    mayBeGone: folders.Pointer.IsRebuilding
                );
            }
            finally
            {
                // Even if the log has failed, so that nothing reads the rows after this attempt.
                applied = await probing;
            }

            var data = folders.Data;
            configurations.RequireCurrent(new ConfigurationMarker(LocalDisk.Instance, data), log);
            await ReconcileAsync(folders, configurations, applied, log, stop, mayRebuild);

            // Both steps delete files, so they come after all checks.
            folders.CleanRows();
            rows = OnRows(static folder => RowStore.Open(folder), folders.Current, mayRebuild);
            applied = OnRows(_ => ReplayAccessChanges(rows, log), folders.Current, mayRebuild);

            configurations.DropCancelled(log, applied.Term);
            if (folders.Pointer.HasOwnLog)
            {
                RaiseOutdatedTerm(votes, log);
            }

            var commitMarker = new CommitMarker(LocalDisk.Instance, data);
            return new NodeStorage(folders, configurations, rows, votes, log)
            {
                FirstWrite = new FirstWrite(LocalDisk.Instance, data, log),
                CommitMarker = commitMarker,
                CommittedBeforeStart = commitMarker.Read(log),
            };
        }
        catch
        {
            votes.Dispose();
            try
            {
                rows?.Dispose();
            }
            catch (StorageException)
            {
                // The first exception decides what happens next.
            }

            if (log is not null)
            {
                await log.DisposeAsync();
            }

            throw;
        }
    }

    /// <summary>
    /// Applies the log up to the last change of a token that a crash has taken from the rows. This node has applied
    /// that entry before, so it needs no leader to know that it is committed.
    /// </summary>
    private static AppliedPosition ReplayAccessChanges(RowStore rows, SegmentedLog log)
    {
        var last = rows.LastAccessChange;
        if (rows.LacksAccessChanges && log.TermAt(last.Index) == last.Term)
        {
            RowReplay.Apply(rows, log, last.Index);
        }

        return rows.Applied;
    }

    /// <summary>
    /// Repairs a vote file that is older than the log. The vote of the log's last term is not needed: any other
    /// candidate of that term lacks the log's last entry.
    /// </summary>
    private static void RaiseOutdatedTerm(VoteStore votes, SegmentedLog log)
    {
#if CHAOS
        if (Mutant.Is(Mutant.ForgetVote))
        {
            return;
        }

#endif
        if (log.TermAt(log.LastIndex) is { } term && term > votes.Term)
        {
            votes.Save(term, votedFor: []);
        }
    }

    private static T OnRows<T>(Func<string, T> open, string folder, bool mayRebuild)
    {
        try
        {
            return open(folder);
        }
        catch (StorageException damaged) when (mayRebuild && damaged.Fault == StorageFault.Corrupt)
        {
            throw new DamageException(damaged.Message);
        }
    }

    /// <summary>
    /// Opens the log. A node that has voted once had a log, so a missing one is damage, unless
    /// <paramref name="mayBeGone"/> says that the loss is known already.
    /// </summary>
    private static SegmentedLog OpenLog(
        string folder,
        SegmentedLogOptions options,
        ConfigurationStore configurations,
        Action<int, string> stop,
        bool mayRebuild,
        bool mayBeGone
    )
    {
        // The log keeps the callback, and reports its failures to it for as long as it is open. If the callback
        // returns, the log throws LogFailedException.
        var opened = false;
        string? damage = null;
        try
        {
            var log = SegmentedLog.Open(
                folder,
                options,
                (code, message) =>
                {
                    // Damage that is found while opening leads to a rebuild. Any other failure ends the process.
                    if (mayRebuild && !Volatile.Read(ref opened) && code == ExitCode.Corrupt)
                    {
                        damage = message;
                    }
                    else
                    {
                        var heals = Volatile.Read(ref opened) && code == ExitCode.Corrupt && HasOthers(configurations);
                        stop(code, heals ? Healed(message) : message);
                    }
                },
                mayBeGone
            );
            Volatile.Write(ref opened, true);
            return log;
        }
        catch (LogFailedException) when (damage is not null)
        {
            throw new DamageException(damage);
        }
    }

    /// <summary>
    /// Checks that the rows and the log belong together, and finishes a snapshot installation that a crash interrupted.
    /// </summary>
    private static async Task ReconcileAsync(
        StoreFolders folders,
        ConfigurationStore configurations,
        AppliedPosition applied,
        SegmentedLog log,
        Action<int, string> stop,
        bool mayRebuild
    )
    {
        // The log was lost and the rows were not, so the new log continues after the rows.
        if (folders.Pointer.Phase == RebuildPhase.WithoutLog && log.LastIndex < applied.Index)
        {
            configurations.KeepApplied(applied.Index, applied.Term);
            await log.ResetAsync(applied.Index, applied.Term);
        }

        // A snapshot was installed, and a crash came before the log was reset to continue after it.
        if (applied.Index == folders.Pointer.Index && folders.Pointer.IsLogBehind(log))
        {
            await log.ResetAsync(folders.Pointer.Index, folders.Pointer.Term);
        }

        if (FindMismatch(applied, folders.Pointer, log) is not { } mismatch)
        {
            return;
        }

        var error = $"{PinnedDirectory.Describe(folders.Current)}: {mismatch}";
        if (mayRebuild)
        {
            throw new DamageException(error) { TrustsLog = false };
        }

        stop(ExitCode.Corrupt, error);
        throw new LogFailedException(ExitCode.Corrupt, error);
    }

    /// <summary>Checks that the last applied entry is in the log, or directly before its first entry.</summary>
    /// <returns>Why the rows and the log don't belong together; null if they do.</returns>
    private static string? FindMismatch(AppliedPosition applied, StorePointer pointer, SegmentedLog log)
    {
        var logLacksEntry =
            applied.Index > log.LastIndex
            || (applied.Index >= log.FirstIndex && log.TermAt(applied.Index) != applied.Term);
        if (logLacksEntry)
        {
            return $"the store has applied entry {applied.Index} of term {applied.Term}, but the Raft log, which ends "
                + $"at entry {log.LastIndex}, does not have it: one of the two belongs to another node, or was "
                + "truncated";
        }

        if (applied.Index < log.FirstIndex - 1)
        {
            return $"the store is at entry {applied.Index}, but the Raft log begins only after entry "
                + $"{log.FirstIndex - 1}: the store has lost its latest writes. Check {StorePointer.FileName}, "
                + "the store's MANIFEST, and the oldest file of the log";
        }

        return pointer.IsLogBehind(log)
            ? $"the store is at entry {applied.Index}, but the snapshot that it was installed from is at entry "
                + $"{pointer.Index}"
            : null;
    }

    /// <summary>The local data is damaged, and can be rebuilt from the other nodes.</summary>
    private sealed class DamageException(string message) : Exception(message)
    {
        /// <summary>False if the log may be an old copy, or another node's.</summary>
        public bool TrustsLog { get; init; } = true;
    }
}
