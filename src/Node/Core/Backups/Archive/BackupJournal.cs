using System.Text;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>What a node knows of where a file in its backup folder or bucket comes from.</summary>
internal enum FileOrigin
{
    /// <summary>The node wrote it from the history that it has now, so it may build on it and remove it.</summary>
    Own,

    /// <summary>It may be of another history, so the node leaves it alone.</summary>
    Unproven,

    /// <summary>It had a revision before the cluster did, so it is certainly of another history.</summary>
    Foreign,
}

/// <summary>
/// A file in the data folder with the <see cref="FileOrigin"/> of backups, by their names. It shares the fate of the
/// node's rows: if the data folder is lost or replaced by an old copy, the node no longer knows the later backups as
/// its own. Thread-safe.
/// </summary>
/// <param name="dataFolder">The node's data folder.</param>
internal sealed class BackupJournal(string dataFolder)
{
    /// <summary>The name of the file.</summary>
    public const string FileName = "backup-journal";

    /// <summary>So many of the last lines are never dropped, because a listing may lack the newest files.</summary>
    private const int RecentLines = 1000;

    private readonly Lock _gate = new();
    private readonly string _path = Path.Combine(dataFolder, FileName);
    private readonly List<(string Name, FileOrigin Origin)> _lines = [];
    private readonly Dictionary<string, FileOrigin> _origins = [];
    private bool _isLoaded;

    /// <summary>Whether the file exists. It does once the node has looked at its backups for the first time.</summary>
    public bool Exists => File.Exists(_path);

    /// <summary>The recorded origin of a backup; null if the journal does not know it.</summary>
    public FileOrigin? OriginOf(string name)
    {
        lock (_gate)
        {
            Load();
            return _origins.TryGetValue(name, out var origin) ? origin : null;
        }
    }

    /// <summary>Records the origin of a backup that the journal does not know yet, and syncs that to disk.</summary>
    public void Append(string name, FileOrigin origin)
    {
        lock (_gate)
        {
            Load();
            using var file = File.OpenHandle(_path, FileMode.OpenOrCreate, FileAccess.Write);
            RandomAccess.Write(file, Encoding.UTF8.GetBytes(Format((name, origin))), RandomAccess.GetLength(file));
            FileSync.Sync(file, _path);
            Remember((name, origin));
        }
    }

    /// <summary>Records what a listing has shown, atomically, and forgets backups that are long gone.</summary>
    /// <param name="changes">New origins, which replace those recorded under the same names.</param>
    /// <param name="listed">The names of all backups that are there.</param>
    public void Update(IReadOnlyDictionary<string, FileOrigin> changes, IReadOnlySet<string> listed)
    {
        lock (_gate)
        {
            Load();
            var isMostlyStale = _lines.Count > 2 * (listed.Count + RecentLines);
            if (changes.Count == 0 && !isMostlyStale && Exists)
            {
                return;
            }

            var lines = _lines
                .Where((line, number) => listed.Contains(line.Name) || number >= _lines.Count - RecentLines)
                .Where(line => !changes.ContainsKey(line.Name))
                .Concat(changes.Select(change => (Name: change.Key, Origin: change.Value)))
                .ToList();
            DurableFile.Replace(_path, Encoding.UTF8.GetBytes(string.Concat(lines.Select(Format))));
            _lines.Clear();
            _origins.Clear();
            lines.ForEach(Remember);
        }
    }

    /// <summary>The line break comes first, so a line that a crash has cut short does not spoil the next.</summary>
    private static string Format((string Name, FileOrigin Origin) line) => $"\n{line.Origin} {line.Name}";

    /// <summary>Reads the file at the first use, so that a failure is reported like that of a backup.</summary>
    private void Load()
    {
        if (_isLoaded)
        {
            return;
        }

        foreach (var line in Exists ? File.ReadAllLines(_path) : [])
        {
            if (line.Split(' ', 2) is [var word, var name] && Enum.TryParse<FileOrigin>(word, out var origin))
            {
                Remember((name, origin));
            }
        }

        _isLoaded = true;
    }

    private void Remember((string Name, FileOrigin Origin) line)
    {
        _lines.Add(line);
        _origins[line.Name] = line.Origin;
    }
}
