using System.Text.RegularExpressions;

namespace RaftCluster.Tests.EndToEnd.Files;

/// <summary>The kinds of files in a data directory. A kind is a relative path without its numbers.</summary>
internal static partial class FileKinds
{
    public const string Root = ".";

    public const string AccessJournal = "store/access.journal";

    private const string OldestSegment = "log/oldest.log";

    /// <summary>What a node needs for its rows, its votes or its members.</summary>
    public static readonly string[] Vital =
    [
        .. $"{Root} identity.json configuration store.current log log/vote log/N.log {OldestSegment}".Split(' '),
        .. "store leaderless leaderless/log leaderless/log/N.log leaderless/rows".Split(' '),
        .. InBothStores("CURRENT MANIFEST-N N.sst"),
    ];

    /// <summary>What a node must serve without, whatever its content.</summary>
    public static readonly string[] Auxiliary =
    [
        .. "lock pid probe audit.jsonl drained first-write configuration.index log.synced log.committed".Split(' '),
        .. "log/spare.tmp damaged.N before-epoch-N backups backup-journal backup-recipients.shaN".Split(' '),
        .. "leaderless.made leaderless.history leaderless/log.synced leaderless/log/spare.tmp".Split(' '),
        "members.last",
        AccessJournal,
        .. InBothStores("IDENTITY LOCK LOG LOG.old.N OPTIONS-N N.log"),
    ];

    /// <summary>One path of each kind.</summary>
    public static Dictionary<string, string> In(string data)
    {
        var kinds = new Dictionary<string, string> { [Root] = data };

        // The last one of a kind is kept: the largest table file, and the newest of the others.
        var paths = Directory
            .GetFileSystemEntries(data, "*", SearchOption.AllDirectories)
            .OrderBy(path =>
                Path.GetExtension(path) == ".sst" && new FileInfo(path) is { Exists: true } file ? file.Length : 0
            )
            .ThenBy(path => path, StringComparer.Ordinal);
        foreach (var path in paths)
        {
            var kind = Number()
                .Replace(Path.GetRelativePath(data, path), "N")
                .Replace("store.N", "store", StringComparison.Ordinal);
            if (kind == "log/N.log" && kinds.TryGetValue(kind, out var earlier))
            {
                kinds.TryAdd(OldestSegment, earlier);
            }

            if (!TemporaryOrArchived().IsMatch(kind))
            {
                kinds[kind] = path;
            }
        }

        return kinds;
    }

    private static IEnumerable<string> InBothStores(string names) =>
        names.Split(' ').SelectMany(name => (string[])[$"store/{name}", $"leaderless/rows/{name}"]);

    [GeneratedRegex("[0-9][0-9a-f]*")]
    private static partial Regex Number();

    [GeneratedRegex(@"^(backups|damaged\.N|before-epoch-N)/|^copy\.|^leaderless\.backup-|\.(new|dbtmp)$")]
    private static partial Regex TemporaryOrArchived();
}
