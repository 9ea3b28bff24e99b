using System.Diagnostics;
using System.IO.Hashing;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Tests.StateMachine.Releases;

/// <summary>
/// Old entries keep their old rules for good. Replicas apply one log at different times and with different releases, so
/// a changed rule would split them. <c>replays.txt</c> lists the logs in <c>tests/Compatibility</c> that begin with the
/// first entry, and what each gives at its end. Its lines never change.
/// </summary>
public sealed class ReleasedLogTests
{
    private static readonly string _samples = Path.Combine(Repository.Root, "tests/Compatibility");

    public static TheoryData<string> Archives =>
        [
            .. Directory
                .EnumerateDirectories(_samples, "0.*")
                .SelectMany(static release => Directory.EnumerateFiles(release, "*.tar.*"))
                .Where(static file => Path.GetFileName(file) != "backups.tar.gz")
                .Select(static file => Path.GetRelativePath(_samples, file).Replace('\\', '/'))
                .Order(StringComparer.Ordinal),
        ];

    [Theory]
    [MemberData(nameof(Archives))]
    public async Task Log_of_a_release_gives_its_stored_hash_and_outcomes(string archive)
    {
        Needs.UnixFile("/usr/bin/xz");
        using var folder = new TemporaryFolder();
        var tar = await Process.RunAsync(
            "tar",
            ["-xf", Path.Combine(_samples, archive), "-C", folder.Path],
            cancellationToken: TestContext.Current.CancellationToken
        );
        Assert.Equal(0, tar.ExitCode);

        List<string> replays = [];
        var identities = Directory.GetFiles(folder.Path, "identity.json", SearchOption.AllDirectories);
        foreach (
            var data in identities.Select(static file => Path.GetDirectoryName(file)!).Order(StringComparer.Ordinal)
        )
        {
            if (await ReplayAsync(data) is { } end)
            {
                replays.Add($"{archive} {Path.GetRelativePath(folder.Path, data)} {end}");
            }
        }

        var file = Path.Combine(Repository.Root, "tests/Engine/StateMachine/Releases/replays.txt");
        var recorded = File.ReadLines(file).Where(line => line.StartsWith($"{archive} ", StringComparison.Ordinal));
        Assert.Equal(string.Join('\n', recorded), string.Join('\n', replays));
    }

    /// <summary>Applies a directory's log to an empty store, and compares that with the directory's own.</summary>
    /// <returns>The state after the log's last entry; null if the store did not come from this log alone.</returns>
    private static async Task<string?> ReplayAsync(string data)
    {
        var pointer = StorePointer.Read(LocalDisk.Instance, data);
        if (pointer is not { Index: 0, Phase: RebuildPhase.None or RebuildPhase.New })
        {
            return null;
        }

        await using var log = SegmentedLog.Open(
            Path.Combine(data, LogFolder.Name),
            new SegmentedLogOptions(),
            static (_, why) => Assert.Fail(why)
        );
        if (log.FirstIndex > 1 || log.LastIndex == 0)
        {
            return null;
        }

        using var stored = RowStore.Open(Path.Combine(data, pointer.Folder));
        using var replayed = RowStore.Open(Path.Combine(data, "replayed"));
        var outcomes = new XxHash128();
        HashSet<string> keys = [];
        foreach (var entry in log.Read(1, log.LastIndex, int.MaxValue))
        {
            var payload = entry.Kind == LogEntryKind.Command ? entry.Payload : default;
            keys.UnionWith(IdempotencyKeysOf(payload.Span));
            var encoded = replayed.Apply(entry.Index, entry.Term, payload).Select(Encode).ToList();
            encoded.ForEach(outcomes.Append);
            if (entry.Index > stored.Applied.Index)
            {
                // A node continues from the store that the release has left, and must reach the same results.
                Assert.Equal(encoded, stored.Apply(entry.Index, entry.Term, payload).Select(Encode));
            }

            if (entry.Index == stored.Applied.Index)
            {
                AssertSameState(stored, replayed, keys);
            }
        }

        var end = replayed.Applied;
        return $"entries={end.Index} revision={end.Revision} state={end.StateHash} "
            + $"outcomes={outcomes.GetCurrentHashAsUInt128():x32}";
    }

    // The state hash covers the history of the rows, but not the outcomes under idempotency keys.
    private static void AssertSameState(RowStore stored, RowStore replayed, IEnumerable<string> keys)
    {
        using var expected = stored.Read();
        using var actual = replayed.Read();
        Assert.Equal(expected.Position, actual.Position);
        Assert.All(keys, key => Assert.Equal(expected.FindOutcomeRecord(key), actual.FindOutcomeRecord(key)));
    }

    // The codec has only the outcomes that can be stored under a key.
    private static byte[] Encode(Outcome outcome) =>
        outcome is Outcome.Replayed replayed ? [0, .. Encode(replayed.First)] : OutcomeCodec.Encode(outcome);

    private static List<string> IdempotencyKeysOf(ReadOnlySpan<byte> entry)
    {
        List<string> keys = [];
        if (!entry.IsEmpty)
        {
            for (var reader = EntryCodec.ReadTransactions(entry); reader.Next(out var transaction); )
            {
                if (transaction.Envelope?.Key is { } options)
                {
                    keys.Add(options.Key);
                }
            }
        }

        return keys;
    }
}
