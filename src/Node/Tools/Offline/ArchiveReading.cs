using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Age;
using RaftCluster.Node.Features.Backups.Archive;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Runs a restore or a verification on an archive (a folder or bucket of scheduled backups). It plans which files lead
/// to the target revision or time, and passes them to the caller. If one turns out to be unusable, it plans again
/// without it, using another node's files or an older full backup. Those must reach the same target, so a restore never
/// silently ends early.
/// </summary>
/// <remarks>
/// For example, the nodes A and B both archive, and one of A's segments (the small files between backups) is damaged.
/// The first attempt fails at that file, and the second uses B's segments. A file's <c>Prefix</c> identifies its node.
/// </remarks>
/// <param name="history">The listed files of one cluster and epoch. They may be only the recent ones.</param>
/// <param name="target">Where they must lead.</param>
/// <param name="avoidsDamage">
/// Whether to plan again after a damaged or unreadable file. A restore does, but a verification must report the damage.
/// Both plan again after an intact file that does not suit the target, such as a backup whose rows are too new.
/// </param>
/// <param name="inputOf">Gives the way to read a file.</param>
/// <param name="warn">Gets a line for each unusable file.</param>
internal sealed class ArchiveReading(
    ArchivedHistory history,
    RestoreTarget target,
    bool avoidsDamage,
    Func<ArchivedFile, BackupInput> inputOf,
    Action<string> warn
)
{
    /// <summary>
    /// After this many attempts in a row that could not read a single file, the folder or bucket itself is assumed to
    /// be failing.
    /// </summary>
    private const int MaxFruitlessAttempts = 8;

    // The addresses of the unusable files, and the prefixes of the nodes that wrote them.
    private readonly HashSet<string> _unusable = [];
    private readonly HashSet<string> _nodesWithUnusable = [];

    // The files that this attempt has opened.
    private readonly List<ArchivedFile> _opened = [];

    /// <summary>Calls <paramref name="run"/> until it succeeds, or throws its last failure.</summary>
    /// <param name="run">Reads the files.</param>
    /// <param name="listAll">
    /// Lists the older files too; null if the history has them already. It is called at most once, when the recent
    /// files are not enough.
    /// </param>
    public async Task<int> RunAsync(Func<BackupChain, Task<int>> run, Func<Task<ArchivedHistory>>? listAll)
    {
        var files = history;

        // The default target means the newest revision. Fix it now, or leaving out a file could lower it.
        var fixedTarget = target == default ? new RestoreTarget(history.Files[^1].Revision) : target;
        for (var fruitlessAttempts = 0; ; )
        {
            BackupChain? chain = null;
            _opened.Clear();
            try
            {
                chain = Plan(files, files == history ? target : fixedTarget);
                return await run(chain);
            }
            catch (Exception failed) when (FileAtFault(failed) is { } file)
            {
                // One file is to blame. Leave it out, and list the older files if the recent ones no longer suffice.
                fruitlessAttempts = chain?.Progress.Files > 0 ? 0 : fruitlessAttempts + 1;
                _unusable.Add(file.Address);
                _nodesWithUnusable.Add(file.Prefix);
                if (listAll is not null && OtherFilesThatReach(fixedTarget) is null)
                {
                    (history, listAll) = (await listAll(), null);
                }

                if (fruitlessAttempts == MaxFruitlessAttempts || OtherFilesThatReach(fixedTarget) is not { } others)
                {
                    warn($"no other files reach {target}; without the unusable ones, {history.Without(IsUnusable)}");
                    throw;
                }

                warn($"{failed.Message}; starting again without that file");
                files = others;
            }
            catch (BackupException unfit) when (unfit.ExitCode == ExitCode.Usage && listAll is not null)
            {
                // No single file is to blame, but the recent ones don't suit the keys or the time. Older ones may.
                (history, listAll) = (await listAll(), null);
                files = _unusable.Count == 0 ? history : history.Without(IsUnusable);
            }
        }
    }

    /// <summary>
    /// The file to leave out after a failure; null if that would not help, as when a key is missing or the local disk
    /// fails.
    /// </summary>
    private ArchivedFile? FileAtFault(Exception failure) =>
        MayOtherFilesHelp(failure) && FaultyFile.NameIn(failure) is { } address
            ? _opened.Find(file => file.Address == address)
            : null;

    private bool MayOtherFilesHelp(Exception failure)
    {
        if (failure is AgeNoKeyException)
        {
            // No key decrypts the file, and the plan has already preferred those that can be opened.
            return false;
        }

        // The exit code Usage means that the file is intact, but does not suit the target.
        return avoidsDamage
            ? failure is BackupException or IOException or UnauthorizedAccessException
            : failure is BackupException { ExitCode: ExitCode.Usage };
    }

    // The prefix is tested first, because a file's address is built on demand.
    private bool IsUnusable(ArchivedFile file) =>
        _nodesWithUnusable.Contains(file.Prefix) && _unusable.Contains(file.Address);

    /// <summary>
    /// The files for the next attempt; null if the usable ones don't reach the target. If one file of a node is
    /// unusable, many often are, and each would cost an attempt. So this first tries without all segments of such
    /// nodes, and then without only the files that are known to be unusable.
    /// </summary>
    private ArchivedHistory? OtherFilesThatReach(RestoreTarget end)
    {
        Func<ArchivedFile, bool>[] choices =
        [
            file => file.IsSegment ? _nodesWithUnusable.Contains(file.Prefix) : IsUnusable(file),
            IsUnusable,
        ];
        return choices.Select(history.Without).FirstOrDefault(files => files.RangeOf(end) is not null);
    }

    private BackupChain Plan(ArchivedHistory files, RestoreTarget end)
    {
        var plan = PlanWith(files);
        if (target.Time is null)
        {
            // Several backups may end at the same revision, and a wrong clock may make an older one look newest. Order
            // them by their log indexes, and plan again if that changes anything.
            var ordered = files.OrderedByLogAt(plan.FindLast(file => !file.IsSegment)!, TryReadHeader);
            plan = ordered == files ? plan : PlanWith(ordered);
        }

        return new BackupChain(plan.ConvertAll(InputOf), target);

        List<ArchivedFile> PlanWith(ArchivedHistory candidates) =>
            candidates.PlanForKeys(end, isInTime: IsInTime, hasKey: HasKeyFor);
    }

    /// <summary>
    /// A restore can start only from a full backup that has no entry after the target's time. It can stop within an
    /// incremental backup, but takes its leaderless rows only if all were read by then.
    /// </summary>
    private bool IsInTime(ArchivedFile file)
    {
        if (target.Time is not { } time)
        {
            return true;
        }

        var input = InputOf(file);
        var header = input.ReadHeader();
        return file.IsFull ? !target.Excludes(header) : (input.ReadLeaderlessTime(header) ?? time) <= time;
    }

    /// <summary>The way to read a file, wrapped so that opening it is recorded for <see cref="FileAtFault"/>.</summary>
    private BackupInput InputOf(ArchivedFile file)
    {
        var input = inputOf(file);
        return input with
        {
            OpenStream = () =>
            {
                _opened.Add(file);
                try
                {
                    return input.OpenStream();
                }
                catch (Exception failed)
                {
                    FaultyFile.Blame(input.Name, failed);
                    throw;
                }
            },
        };
    }

    private BackupHeader? TryReadHeader(ArchivedFile file)
    {
        try
        {
            return InputOf(file).ReadHeader();
        }
        catch (BackupException)
        {
            // The restore reports the damage or the missing key, if it needs this file.
            return null;
        }
    }

    private bool HasKeyFor(ArchivedFile file)
    {
        try
        {
            using var reader = file.IsEncrypted ? InputOf(file).Open() : null;
            return true;
        }
        catch (BackupException failed)
        {
            // A usage error means that no key fits. Any other is damage, which is reported only if the restore reaches
            // the file.
            return failed.ExitCode != ExitCode.Usage;
        }
    }
}
