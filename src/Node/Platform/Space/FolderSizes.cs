using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;

namespace RaftCluster.Node.Platform.Space;

/// <summary>Measures a data folder, and attributes each subfolder to a kind in <see cref="DiskUsage"/>.</summary>
internal static class FolderSizes
{
    public const string LeaderlessName = "leaderless";

    private const string BackupsName = "backups";

    /// <summary>Measures the folder. What is unreadable or disappears meanwhile counts as zero.</summary>
    /// <param name="rows">The name of the folder within it that holds the rows.</param>
    public static DiskUsage Of(string data, string rows)
    {
        var usage = new DiskUsage { Other = Files(data).Sum(file => file.Bytes) };
        var rowFiles = Files(Path.Combine(data, rows)).ToHashSet();
        foreach (var name in Folders(data))
        {
            var folder = Path.Combine(data, name);
            var files = Files(folder);
            var bytes = files.Sum(file => file.Bytes);
            if (name == LogFolder.Name)
            {
                // The log's spare file, which becomes its next segment, is counted separately.
                var spare = files.Where(file => file.Name == LogFolder.Spare).Sum(file => file.Bytes);
                usage = usage with { Log = bytes - spare, Spare = spare };
            }
            else if (name == rows)
            {
                usage = usage with { Rows = bytes };
            }
            else if (name.StartsWith(StoreFolders.CopyPrefix, StringComparison.Ordinal))
            {
                // A snapshot that is being sent. A file with the same name, length and modification time as one of the
                // rows' is a hard link to it, and takes no additional space.
                var notLinked = files.Where(file => !rowFiles.Contains(file)).Sum(file => file.Bytes);
                usage = usage with { Snapshots = usage.Snapshots + notLinked };
            }
            else if (name.StartsWith(StorePointer.First.Folder, StringComparison.Ordinal))
            {
                // Another folder of rows than the current one is a snapshot that is being received.
                usage = usage with
                {
                    Snapshots = usage.Snapshots + bytes,
                };
            }
            else if (name.StartsWith(StoreFolders.AsidePrefix, StringComparison.Ordinal))
            {
                // A damaged log that was set aside (renamed).
                usage = usage with
                {
                    Aside = usage.Aside + bytes,
                };
            }
            else
            {
                usage = AddNestedFolder(usage, name, TotalSize(folder));
            }
        }

        return usage;
    }

    /// <summary>Adds a folder that may have subfolders, given its size with those.</summary>
    private static DiskUsage AddNestedFolder(DiskUsage usage, string name, long bytes)
    {
        var isDamagedReplica = name.StartsWith($"{LeaderlessName}.damaged-", StringComparison.Ordinal);
        return name switch
        {
            LeaderlessName => usage with { Copies = bytes },
            BackupsName => usage with { Backups = bytes },
            _ when isDamagedReplica => usage with { Aside = usage.Aside + bytes },
            _ => usage with { Other = usage.Other + bytes },
        };
    }

    private static long TotalSize(string folder) =>
        Files(folder).Sum(file => file.Bytes) + Folders(folder).Sum(name => TotalSize(Path.Combine(folder, name)));

    /// <summary>The names of a folder's subfolders, without symbolic links; none if it can't be read.</summary>
    private static List<string> Folders(string folder)
    {
        try
        {
            return
            [
                .. new DirectoryInfo(folder)
                    .EnumerateDirectories()
                    .Where(inner => inner.LinkTarget is null)
                    .Select(inner => inner.Name),
            ];
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    private static List<(string Name, long Bytes, DateTime Modified)> Files(string folder)
    {
        var files = new List<(string, long, DateTime)>();
        try
        {
            foreach (var file in new DirectoryInfo(folder).EnumerateFiles())
            {
                try
                {
                    files.Add((file.Name, file.Length, file.LastWriteTimeUtc));
                }
                catch (FileNotFoundException)
                {
                    // RocksDB removed it meanwhile.
                }
            }
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException)
        {
            // The directory was removed meanwhile, or belongs to another user, as lost+found does.
        }

        return files;
    }
}
