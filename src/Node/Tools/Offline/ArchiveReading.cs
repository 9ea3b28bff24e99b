using RaftCluster.Node.Core.Backups;
using RaftCluster.Node.Core.Backups.Age;
using RaftCluster.Node.Core.Backups.Archive;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Chooses the files of an archive that lead to a target, and has them read. If one is unusable, it starts again with
/// another node's files or an older full backup. Those reach the same target, so a restore never ends early.
/// </summary>
/// <param name="history">The files.</param>
/// <param name="target">Where they must lead.</param>
/// <param name="avoidsDamage">Whether to do so after damage, and not only for rows that are too new.</param>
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
    /// <summary>After so many attempts in a row that could read no file, the fault is taken for the store's.</summary>
    private const int MaxFruitlessAttempts = 8;

    private readonly HashSet<string> _unusable = [];
    private readonly HashSet<string> _nodesWithUnusable = [];

    // The files that this attempt has opened.
    private readonly List<ArchivedFile> _opened = [];

    /// <summary>Calls <paramref name="run"/> until it succeeds, or throws its last failure.</summary>
    /// <param name="run">Reads the files.</param>
    /// <param name="listAll">Lists the older files too; null if the history has them already.</param>
    public async Task<int> RunAsync(Func<BackupChain, Task<int>> run, Func<Task<ArchivedHistory>>? listAll)
    {
        var files = history;

        // "The newest" must stay the newest of all files, also of those that are left out.
        var fixedTarget = target == default ? new RestoreTarget(history.Files[^1].Revision) : target;
        for (var fruitless = 0; ; )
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
                fruitless = chain?.Progress.Files > 0 ? 0 : fruitless + 1;
                _unusable.Add(file.Address);
                _nodesWithUnusable.Add(file.Prefix);
                if (listAll is not null && OtherFilesThatReach(fixedTarget) is null)
                {
                    (history, listAll) = (await listAll(), null);
                }

                if (fruitless == MaxFruitlessAttempts || OtherFilesThatReach(fixedTarget) is not { } others)
                {
                    warn($"no other files reach {target}; without the unusable ones, {history.Without(IsUnusable)}");
                    throw;
                }

                warn($"{failed.Message}; starting again without that file");
                files = others;
            }
            catch (BackupException unfit) when (unfit.ExitCode == ExitCode.Usage && listAll is not null)
            {
                // An older full backup may fit the keys or the time.
                (history, listAll) = (await listAll(), null);
                files = _unusable.Count == 0 ? history : history.Without(IsUnusable);
            }
        }
    }

    /// <summary>
    /// The file that has caused a failure; null if it is the target's disk or a missing key. Every error of a store or
    /// a reader has the file's address, and one about two files is blamed on the later.
    /// </summary>
    private ArchivedFile? FileAtFault(Exception failure) =>
        failure is not AgeNoKeyException
        && (
            avoidsDamage
                ? failure is BackupException or IOException or UnauthorizedAccessException
                : failure is BackupException { ExitCode: ExitCode.Usage }
        )
            ? _opened.FindLast(file => failure.Message.Contains(file.Address, StringComparison.Ordinal))
            : null;

    private bool IsUnusable(ArchivedFile file) =>
        _nodesWithUnusable.Contains(file.Prefix) && _unusable.Contains(file.Address);

    /// <summary>
    /// One unusable file often has many like it, and each would cost a new start. So the segments of its node are
    /// avoided altogether, if the others are enough.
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
            candidates.PlanForKeys(
                end,
                // A restore can start only from a full backup that has nothing after the target.
                isBase: full => target.Time is null || !target.Excludes(InputOf(full).ReadHeader()),
                hasKey: HasKeyFor
            );
    }

    private BackupInput InputOf(ArchivedFile file)
    {
        var input = inputOf(file);
        return input with
        {
            OpenStream = () =>
            {
                _opened.Add(file);
                return input.OpenStream();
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
