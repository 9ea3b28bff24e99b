using System.Formats.Tar;
using System.IO.Compression;
using System.Text;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Folders;

/// <summary>
/// What each released version stored opens whole. <c>VERSION.tar.gz</c> is a node's data folder, <c>VERSION.txt</c>
/// what that version read from it.
/// </summary>
public sealed class ReleasedFoldersTests
{
    private static readonly string _stored = Path.Combine(Repository.Root, "tests/Node/Folders");

    public static TheoryData<string> Versions =>
        [.. Directory.EnumerateFiles(_stored, "*.txt").Select(file => Path.GetFileNameWithoutExtension(file)).Order()];

    [Theory]
    [MemberData(nameof(Versions))]
    public async Task A_data_folder_of_the_version_opens_whole(string version)
    {
        using var folder = new TemporaryFolder();
        await using (var file = File.OpenRead(Path.Combine(_stored, $"{version}.tar.gz")))
        await using (var content = new GZipStream(file, CompressionMode.Decompress))
        {
            await TarFile.ExtractToDirectoryAsync(
                content,
                folder.Path,
                overwriteFiles: false,
                TestContext.Current.CancellationToken
            );
        }

        await using var storage = await NodeStorage.OpenAsync(folder.Sub("data"), []);
        foreach (var entry in storage.Log.Read(storage.Rows.Applied.Index + 1, storage.Log.LastIndex, int.MaxValue))
        {
            storage.Rows.Apply(entry.Index, entry.Term, entry.Kind == LogEntryKind.Command ? entry.Payload : default);
        }

        Assert.Equal(
            await File.ReadAllTextAsync(Path.Combine(_stored, $"{version}.txt"), TestContext.Current.CancellationToken),
            Show(storage.Rows)
        );
    }

    /// <summary>The state hash, which is over all of history, and the rows at each revision.</summary>
    private static string Show(RowStore store)
    {
        using var rows = store.Read();
        var text = new StringBuilder($"{rows.Position.StateHash}\n");
        for (var revision = 1L; revision <= rows.Position.Revision; revision++)
        {
            foreach (
                var table in (string[])
                    ["kv", "orders", SystemTables.Tables, SystemTables.Leases, SystemTables.Locks, SystemTables.Tokens]
            )
            {
                foreach (var row in rows.Range(table, KeyRange.All, revision))
                {
                    text.Append(
                        $"{revision} {table} {Encoding.UTF8.GetString(row.Key.Span)} {row.Revision} {Encoding.UTF8.GetString(row.Value.Span)}\n"
                    );
                }
            }
        }

        return text.ToString();
    }
}
