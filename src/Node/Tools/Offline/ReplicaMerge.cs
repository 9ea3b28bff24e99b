using System.Runtime.InteropServices;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Merges the leaderless rows of all surviving folders into the replica of the chosen one. These rows bypass the log,
/// so the folder with the newest log may have few of them, or none if it is a learner's. The result is built in a
/// scratch folder. Rows of partitions that the chosen node does not own become hinted rows, which it delivers later.
/// </summary>
/// <param name="history">The id of the history that the recovery ends.</param>
/// <param name="kept">The tables of the new cluster. The node discards the rows of the others.</param>
internal sealed class ReplicaMerge(SurvivingFolder chosen, ulong history, string scratch, IReadOnlySet<long> kept)
{
    /// <summary>Where the result waits while the folder gets its new identity.</summary>
    private const string StagedName = LocalReplica.FolderName + ".recovered";

    private readonly List<LocalReplica> _opened = [];
    private readonly List<SurvivingReplica> _sources = [];

    // The result's name in the scratch folder; null if the chosen folder keeps its replica.
    private string? _result;

    // Whether the chosen folder's replica has rows that the result may lack.
    private bool _keepsOriginal;
    private StorageException? _failure;

    /// <summary>For each other folder that was merged, how many rows it has added or updated.</summary>
    public Dictionary<SurvivingFolder, long> MergedRows { get; } = [];

    public List<string> Warnings { get; } = [];

    /// <exception cref="StorageException">The disk failed, or is full.</exception>
    public async Task RunAsync(IEnumerable<SurvivingFolder> folders)
    {
        var others = folders.Where(folder => folder != chosen && SurvivingReplica.ExistsIn(folder)).ToList();
        if (others.Count == 0)
        {
            return;
        }

        try
        {
            var own = SurvivingReplica.ExistsIn(chosen) ? Open(chosen, "own") : null;
            var donors = others.Select((folder, at) => Open(folder, $"other-{at}")).ToList();
            if (donors.Exists(static donor => donor is { Fork: > 0, Tables.States.Count: > 0 }))
            {
                // The chosen replica continues if it can, because the layouts of sharded tables name its disk.
                _result = own is { Corruption: null } ? "own" : "new";
                await MergeAsync(_result == "own" ? own!.Replica : OpenInScratch(_result));
            }
        }
        catch (ObjectDisposedException) when (_failure is not null)
        {
            throw _failure;
        }
        finally
        {
            foreach (var replica in _opened)
            {
                await replica.DisposeAsync();
            }
        }
    }

    /// <summary>Moves the result to where a repeated recovery finds it, which reads no other folder again.</summary>
    public void Stage()
    {
        var staged = Path.Combine(chosen.Path, StagedName);
        if (_result is not null || !chosen.IsHalfRecovered)
        {
            // The node may have run since an attempt that got no further than this.
            LocalDisk.Instance.DeleteFolder(staged);
        }

        if (_result is not null)
        {
            Move(Path.Combine(scratch, _result), staged);
        }
    }

    /// <summary>Replaces the chosen folder's replica, while no node can start on that folder.</summary>
    public void Install(DateTimeOffset now)
    {
        var staged = Path.Combine(chosen.Path, StagedName);
        if (!Directory.Exists(staged))
        {
            return;
        }

        var replica = Path.Combine(chosen.Path, LocalReplica.FolderName);
        var aside = $"{replica}.damaged-{now.ToUnixTimeMilliseconds()}";
        if (Directory.Exists(replica))
        {
            Move(replica, aside);
        }

        Move(staged, replica);
        if (_result is not null && !_keepsOriginal)
        {
            LocalDisk.Instance.DeleteFolder(aside);
        }
    }

    private void Move(string from, string to)
    {
        DirectoryEntries.RetryWhileInUse(() => Directory.Move(from, to));
        LocalDisk.Instance.SyncFolder(chosen.Path);
    }

    private LocalReplica OpenInScratch(string name)
    {
        _opened.Add(LocalReplica.Open(scratch, failure => _failure = failure, name));
        return _opened[^1];
    }

    /// <returns>Null if the replica is too corrupt to open.</returns>
    private SurvivingReplica? Open(SurvivingFolder folder, string name)
    {
        var ancestry = Ancestry.Load(chosen.Path) is { } own && own.History == history ? own : new(history, []);
        SurvivingReplica.Copy(folder, Path.Combine(scratch, name), isTemporary: folder != chosen);
        try
        {
            var source = new SurvivingReplica(folder, OpenInScratch(name), ancestry);
            _sources.Add(source);
            if (source.Corruption is { } corruption)
            {
                Warn(folder, $"are corrupt, so only the readable ones are merged: {corruption}");
            }

            if (source.Tables.States.Keys.Any(table => table > source.Fork))
            {
                Warn(folder, "include tables of another incarnation of the cluster, which are left out");
            }

            return source;
        }
        catch (StorageException damaged) when (damaged.Fault == StorageFault.Corrupt)
        {
            Warn(folder, $"are corrupt, and can't be merged: {damaged.Reason}");
            return null;
        }
    }

    private void Warn(SurvivingFolder folder, string what)
    {
        Warnings.Add($"the leaderless rows in {folder.Path} {what}");
        _keepsOriginal |= folder == chosen;
    }

    private async Task MergeAsync(LocalReplica result)
    {
        // A table is as complete as its best replica. The node later quarantines those that its log does not have.
        var tables = _sources.SelectMany(source => source.Tables.States.Keys.Where(table => table <= source.Fork));
        await result.ChangeTablesAsync(stored =>
            tables.Aggregate(stored, (all, table) => all.With(table, _sources.Max(one => one.CompletenessOf(table))))
        );

        var states = _sources.Select(static source => source.Gossip).OfType<GossipState>().ToList();
        var gossip = states.Count > 0 ? states.Aggregate(static (merged, state) => merged.Merge(state)) : null;

        // The chosen folder comes first, so its outdated rows are gone before the others' arrive.
        foreach (var source in _sources)
        {
            await MergeRowsAsync(source, result, gossip?.Generation ?? 0);
        }

        if (gossip is not null)
        {
            // Folders that rejoin are then judged by the newest sweep. No accepted loss applies to the merged rows.
            await result.StoreMetadataAsync(() => [.. BitConverter.GetBytes(history), .. gossip.Encode()]);
            long[] handled = [.. gossip.Losses.Select(static loss => loss.Id)];
            await result.StoreMetadataAsync(MetadataKeys.Losses, MemoryMarshal.AsBytes(handled.AsSpan()).ToArray());
        }
    }

    private async Task MergeRowsAsync(SurvivingReplica source, LocalReplica result, long generation)
    {
        var (isResult, changed, outdated) = (source.Replica == result, 0L, 0L);
        foreach (var page in source.ReadPages())
        {
            foreach (var rows in page.GroupBy(static row => StorageKeys.PartitionOf(row.StorageKey)))
            {
                var isOutdated = _sources.Exists(other => source.IsOutdatedBy(other, rows.Key));
                var isUsed = !isOutdated && StorageKeys.TableOf(rows.Key) <= source.Fork;
                outdated += isOutdated ? rows.Count() : 0;
                if (isUsed && !isResult)
                {
                    var counts = kept.Contains(StorageKeys.TableOf(rows.Key));
                    await result.ApplyAsync([
                        .. rows.Select(row => new ReplicaWrite(
                            row.StorageKey,
                            stored => Merge(stored, row.Record, counts)
                        )),
                    ]);
                }
                else if (!isUsed && isResult)
                {
                    await result.Identity.RecordRemovalAsync(rows.Key, generation);
                    await result.ApplyAsync([
                        .. rows.Select(static row => new ReplicaWrite(row.StorageKey, static _ => default)),
                    ]);
                }
            }
        }

        if (source.Folder != chosen)
        {
            MergedRows[source.Folder] = changed;
        }

        if (outdated > 0)
        {
            Warn(source.Folder, $"are older than deletes in another directory, so {outdated} of them are left out");
        }

        ReadOnlyMemory<byte> Merge(ReadOnlyMemory<byte> stored, byte[] record, bool counts)
        {
            var merged = ReplicaRecord.Merge(stored, record);
            changed += counts && !merged.Equals(stored) ? 1 : 0;
            return merged;
        }
    }
}
