using System.Runtime.InteropServices;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Node.Tools.LogTool;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>An entry that a recovery leaves out.</summary>
/// <param name="Content">Its transactions, in a few words.</param>
/// <param name="WasApplied">Whether some node has applied it, so that it may have been acknowledged.</param>
internal sealed record SkippedEntry(long Index, long Term, string Content, bool WasApplied);

/// <summary>
/// Builds the rows of the recovered cluster in a scratch folder, before anything is changed: it applies the chosen
/// folder's whole log. Where that folder is damaged, it takes entries and rows from the others.
/// </summary>
/// <param name="sources">The folders of the same history, the chosen one first.</param>
internal sealed partial class RecoveryTrial(List<SurvivingFolder> sources, IReadOnlySet<long> skips) : IDisposable
{
    private readonly string _scratch = CreateScratch(sources[0].Path);

    /// <summary>The folder with the rows after the last entry.</summary>
    public string Rows => Path.Combine(_scratch, "rows");

    /// <summary>The folders of rows with which it began; none if the log had everything.</summary>
    public List<string> BeganWith { get; } = [];

    public List<SkippedEntry> Skipped { get; } = [];

    /// <summary>The revision after the last entry.</summary>
    public long Revision { get; private set; }

    /// <summary>The last revision that is the same as in the old cluster.</summary>
    public long Fork { get; private set; }

    public bool HasEtcdClients { get; private set; }

    /// <summary>Why the operator must name other entries to skip; null if not.</summary>
    public string? Rejection { get; private set; }

    /// <summary>Whether the chosen folder can't reach these rows by itself, from its own rows and log.</summary>
    public bool ReplacesRows => skips.Count > 0 || !Chosen.Damage.IsEmpty || !BeganWith.Contains(Chosen.RowsFolder);

    private SurvivingFolder Chosen => sources[0];

    /// <returns>Why too little is left for the chosen folder; null if there is enough.</returns>
    /// <exception cref="StorageException">The disk failed, or is full.</exception>
    public string? Run()
    {
        var log = new SurvivingLog(sources.SelectMany(folder => folder.Logs), Chosen.Last, skips);

        // An operator may have had rows set aside because they are wrong, so those come last.
        var stores = sources
            .SelectMany(folder => folder.Stores)
            .Where(store => log.Continues(store.Position))
            .OrderBy(store => store.IsAside)
            .ToList();
        if (stores.Count == 0 && log.Base.Index > 0)
        {
            return $"entry {log.Base.Index} is in no log and in no readable rows of these folders";
        }

        stores.RemoveAll(store => skips.Any(index => index <= store.Position.Index));
        if (skips.Any(index => index > Chosen.Last.Index))
        {
            Rejection = $"there is no entry {skips.Max()}: the newest log ends at entry {Chosen.Last.Index}";
        }
        else if (stores.Count == 0 && log.Base.Index > 0)
        {
            Rejection = $"entry {skips.Min()} can't be left out: the rows of every folder have it already";
        }
        else
        {
            try
            {
                Begin(log, stores);
                Finish(log);
            }
            catch (StorageException damaged) when (damaged.Fault == StorageFault.Corrupt)
            {
                return $"its rows can't be completed from these folders: {damaged.Reason}";
            }
        }

        return null;
    }

    public void Dispose() => LocalDisk.Instance.DeleteFolder(_scratch);

    // A node's start removes a folder of this name, if the command is killed.
    private static string CreateScratch(string data)
    {
        try
        {
            return Directory
                .CreateDirectory(Path.Combine(data, $"{StoreFolders.CopyPrefix}{Guid.NewGuid():N}"))
                .FullName;
        }
        catch (Exception readOnly) when (readOnly is IOException or UnauthorizedAccessException)
        {
            // A dry run also works on a folder that it can only read.
            return Directory.CreateTempSubdirectory("raftcluster-recover-").FullName;
        }
    }

    /// <summary>Fills <see cref="Rows"/> with sound rows from which the log leads on.</summary>
    private void Begin(SurvivingLog log, List<SurvivingStore> stores)
    {
        if (stores.Find(store => store.IsSound) is { } sound)
        {
            Copy(sound.Folder, Rows);
            BeganWith.Add(sound.Folder);
        }
        else if (log.Base.Index > 0)
        {
            var index = stores.Max(store => store.Position.Index);
            StoreMerge.Run([.. stores.Select(store => Advance(store, log, index)).OfType<string>()], Rows);
            BeganWith.AddRange(stores.Select(store => store.Folder));
        }
    }

    /// <summary>Returns a folder with damaged rows at a later entry; null if applying meets their damage.</summary>
    private string? Advance(SurvivingStore store, SurvivingLog log, long index)
    {
        if (store.Position.Index == index)
        {
            return store.Folder;
        }

        var copy = Path.Combine(_scratch, Path.GetRandomFileName());
        Copy(store.Folder, copy);
        try
        {
            using var rows = RowStore.Open(copy);
            return log.Read(rows.Applied.Index, index).All(entry => TryApply(rows, entry)) ? copy : null;
        }
        catch (StorageException damaged) when (damaged.Fault == StorageFault.Corrupt)
        {
            return null;
        }
    }

    private void Finish(SurvivingLog log)
    {
        using var rows = RowStore.Open(Rows);
        Fork = rows.Applied.Revision;
        if (log.Read(rows.Applied.Index, Chosen.Last.Index).All(entry => TryApply(rows, entry)))
        {
            using var view = rows.Read();
            (Revision, HasEtcdClients) = (view.Position.Revision, Notes.HasEtcdClients(view));
        }
    }

    private bool TryApply(RowStore rows, LogEntry entry)
    {
        var (isCommand, isSkipped) = (entry.Kind == LogEntryKind.Command, skips.Contains(entry.Index));
        if (isSkipped && !isCommand)
        {
            Rejection = $"entry {entry.Index} is no write, so leaving it out can't help";
            return false;
        }

        if (isSkipped)
        {
            var wasApplied = sources.Exists(folder => folder.AppliedIndex >= entry.Index);
            Skipped.Add(new SkippedEntry(entry.Index, entry.Term, Describe(entry), wasApplied));
        }

        try
        {
            _ = rows.Apply(entry.Index, entry.Term, isCommand && !isSkipped ? entry.Payload : default);
            Fork = Skipped.Count == 0 ? rows.Applied.Revision : Fork;
            return true;
        }
        catch (Exception broken) when (broken is not StorageException)
        {
            Rejection =
                $"entry {entry.Index} ({Describe(entry)}) can't be applied: {broken.GetType().Name}: "
                + $"{OneLine.Of(broken)}. To leave it out, use "
                + $"{RecoverCommand.Skip} {string.Join(',', skips.Append(entry.Index).Order())}";
            return false;
        }
    }

    private static string Describe(LogEntry entry) =>
        entry.Payload.IsEmpty ? "unreadable" : Malformed.FindError(entry) ?? EntryText.Of(entry.Payload.Span);

    private static void Copy(string from, string to)
    {
        LocalDisk.Instance.CreateFolder(to);
        foreach (var file in Directory.GetFiles(from))
        {
            // RocksDB never changes a table file, so a hard link is as good as a copy.
            var copy = Path.Combine(to, Path.GetFileName(file));
            if (Path.GetExtension(file) != ".sst" || OperatingSystem.IsWindows() || Link(file, copy) != 0)
            {
                File.Copy(file, copy);
                using var written = LocalDisk.Instance.Open(copy, DiskOpen.ReadWrite);
                written.Sync();
            }
        }
    }

    [LibraryImport("libc", EntryPoint = "link", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Link(string existing, string path);
}
