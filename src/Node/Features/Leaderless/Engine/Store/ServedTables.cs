using System.Globalization;
using System.Text;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Lists the tables for which this node may have acknowledged writes, in a file outside the replica's folder. Without
/// it, a replica that has lost a table could not be told from one that has just learned of the table. The file has one
/// line for each table, and one for each history of the cluster in which the node has run (a recovery or a restore
/// starts a new history). Thread-safe.
/// </summary>
internal sealed class ServedTables(string dataFolder)
{
    private readonly string _path = Path.Combine(dataFolder, LocalReplica.FolderName + ".made");
    private readonly Lock _gate = new();
    private HashSet<string>? _lines;

    /// <summary>Whether a table is listed. Its id is the revision that created it.</summary>
    public bool Has(long table) => WithLines(lines => lines.Contains(LineOfTable(table)));

    /// <summary>The listed tables that were created after a revision.</summary>
    public List<long> After(long revision) =>
        WithLines(lines =>
            lines
                .Select(line => long.TryParse(line, CultureInfo.InvariantCulture, out var table) ? table : 0)
                .Where(table => table > revision)
                .ToList()
        );

    /// <summary>Adds tables; they are on the disk when this returns.</summary>
    public void Add(IEnumerable<long> tables) => Change(lines => lines.UnionWith(tables.Select(LineOfTable)));

    public bool HasHistory(ulong history) => WithLines(lines => lines.Contains(LineOfHistory(history)));

    /// <summary>
    /// Records that the replica has run in a history. Without that line, a folder that names a former history may still
    /// be up to date (<see cref="FolderMetadata.IsHistoryReliable"/>).
    /// </summary>
    public void AddHistory(ulong history) => Change(lines => lines.Add(LineOfHistory(history)));

    /// <summary>Removes the tables for which <paramref name="isLost"/> is true. The lines of histories stay.</summary>
    public void Remove(Func<long, bool> isLost) =>
        Change(lines =>
            lines.RemoveWhere(line => long.TryParse(line, CultureInfo.InvariantCulture, out var table) && isLost(table))
        );

    /// <summary>Changes the lines, and rewrites the file if any was added or removed.</summary>
    private void Change(Action<HashSet<string>> change) =>
        WithLines(lines =>
        {
            var before = lines.Count;
            change(lines);
            if (lines.Count != before)
            {
                SmallFile.Replace(LocalDisk.Instance, _path, Encoding.ASCII.GetBytes(string.Join('\n', lines) + '\n'));
            }

            return true;
        });

    private static string LineOfTable(long table) => table.ToString(CultureInfo.InvariantCulture);

    private static string LineOfHistory(ulong history) =>
        string.Create(CultureInfo.InvariantCulture, $"history {history:x16}");

    /// <summary>Runs an action on the lines under the lock. The file is read on first use.</summary>
    private T WithLines<T>(Func<HashSet<string>, T> act)
    {
        lock (_gate)
        {
            try
            {
                return act(_lines ??= File.Exists(_path) ? [.. File.ReadAllLines(_path)] : []);
            }
            catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
            {
                throw new StorageException(dataFolder, StorageFault.Disk, failed.Message, failed);
            }
        }
    }
}
