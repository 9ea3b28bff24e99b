using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Features.Backups;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replay;
using RaftCluster.Tests.Consensus.Log;
using TemporaryFolder = RaftCluster.Tests.StateMachine.TemporaryFolder;

namespace RaftCluster.Tests.Node.Features.Backups;

/// <summary>What docs/internals/formats/backup.md says, in bytes.</summary>
public sealed class BackupFormatTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task A_full_backup_has_the_bytes_of_format_1() => Golden.Matches("full-1.hex", await FullAsync());

    [Fact]
    public async Task An_increment_has_the_bytes_of_format_1() =>
        Golden.Matches("increment-1.hex", await IncrementAsync());

    [Fact]
    public async Task Segment_is_read_with_and_without_compression()
    {
        var (stored, written) = (Stored("segment-4.hex"), await IncrementAsync(BackupHeader.Segment));
        using var plain = BackupReader.Open(new MemoryStream(stored), "plain");
        using var compressed = BackupReader.Open(new MemoryStream(written), "compressed");

        Assert.Equal(stored[..(int)compressed.Offset], written[..(int)compressed.Offset]);
        Assert.Equal(BackupFormat.CompressedPiece, written[compressed.Offset]);
        Assert.Equal(plain.NextPiece(), compressed.NextPiece());
    }

    [Fact]
    public void Stored_format_3_without_a_time_is_read()
    {
        using var read = new MemoryStream();
        using var reader = BackupReader.Open(new MemoryStream(Stored("full-3.hex")), "b");

        reader.ReadFiles(file => file.Name == ReplicasFile.Name ? read : Stream.Null);

        Assert.Equal([1, 2, 3], read.ToArray());
        Assert.Null(reader.LeaderlessReadAt);
    }

    [Fact]
    public void Stored_term_is_read_under_both_names()
    {
        var json = System.Text.Encoding.UTF8.GetString(Header(new BackupFile("CURRENT", 16)).ToJson());
        var renamed = System.Text.Encoding.UTF8.GetBytes(
            json.Replace("currentTerm", "nodeTerm", StringComparison.Ordinal)
        );

        Assert.Contains("currentTerm", json, StringComparison.Ordinal);
        Assert.Equal(json, System.Text.Encoding.UTF8.GetString(BackupHeader.Read(renamed).ToJson()));
    }

    [Fact]
    public async Task Rows_without_a_leader_have_the_bytes_of_format_3()
    {
        var (written, read) = (new MemoryStream(), new MemoryStream());
        await File.WriteAllTextAsync(
            _folder.Sub("CURRENT"),
            "MANIFEST-000004\n",
            TestContext.Current.CancellationToken
        );
        using var writer = new BackupWriter(written);
        var copies = new BackupReplicas(new Pages([1, 2], [], [3]), new FakeTimeProvider(BackupFiles.Header.CreatedAt));
        var header = copies.AddTo(Header(new BackupFile("CURRENT", 16)) with { StateVersion = 10 });
        await BackupContent.WriteFullAsync(writer, header, _folder.Path, TestContext.Current.CancellationToken, copies);
        var whole = written.ToArray();
        Golden.Matches("full-3-timed.hex", whole);

        using var reader = BackupReader.Open(new MemoryStream(whole), "b");
        reader.ReadFiles(file => file.Name == ReplicasFile.Name ? read : Stream.Null);
        Assert.Equal([1, 2, 3], read.ToArray());
        Assert.All(
            Enumerable.Range(0, whole.Length),
            at => Assert.NotNull(Fault([.. whole[..at], (byte)~whole[at], .. whole[(at + 1)..]], full: true))
        );
    }

    [Fact]
    public async Task Written_backup_is_read_back()
    {
        using var reader = BackupReader.Open(new MemoryStream(await FullAsync()), "b");
        var files = new Dictionary<string, MemoryStream>();
        reader.ReadFiles(file => files[file.Name] = new MemoryStream());
        Assert.Equal(2, reader.Header.Files.Length);
        Assert.Equal("MANIFEST-000004\n"u8.ToArray(), files["CURRENT"].ToArray());
        Assert.Equal(100, files["000012.sst"].ToArray().Length);
        Assert.True(reader.IsAtEnd);
    }

    [Theory, InlineData(true), InlineData(false)]
    public async Task Every_changed_byte_is_found(bool full)
    {
        var whole = full ? await FullAsync() : await IncrementAsync();
        Assert.Null(Fault(whole, full));
        for (var at = 0; at < whole.Length; at++)
        {
            foreach (var bit in (byte[])[0x01, 0x80])
            {
                var changed = whole.ToArray();
                changed[at] ^= bit;
                Assert.True(Fault(changed, full) is not null, $"byte {at} of {whole.Length}, changed by {bit}");
            }
        }
    }

    [Theory, InlineData(true), InlineData(false)]
    public async Task A_backup_cut_anywhere_or_with_more_behind_it_is_rejected(bool full)
    {
        var whole = full ? await FullAsync() : await IncrementAsync();
        for (var length = 0; length < whole.Length; length++)
        {
            Assert.True(Fault(whole[..length], full) is not null, $"{length} bytes of {whole.Length}");
        }

        Assert.Contains(
            "there is extra data after the end of the backup",
            Fault([.. whole, 0], full),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task A_complaint_says_what_is_wrong_and_where()
    {
        var whole = await FullAsync();
        Assert.Equal("b is not a backup: its header is wrong", Fault([.. "something else"u8], full: true));
        Assert.Equal(
            "b has format 6; this version reads 1 to 5",
            Fault([.. whole[..8], 6, 0, 0, 0, .. whole[12..]], full: true)
        );
        Assert.Equal(
            $"b is truncated: it ends at byte {whole.Length - 1}, in the checksum of the whole backup",
            Fault(whole[..^1], full: true)
        );
        var content = whole.AsSpan().IndexOf("MANIFEST-000004\n"u8);
        var changed = whole.ToArray();
        changed[content] ^= 1;
        Assert.Equal(
            $"b is corrupt: byte {content}: CURRENT, up to byte {content + 16}, does not match its SHA-256 checksum",
            Fault(changed, full: true)
        );
    }

    [Theory]
    [InlineData("../store.current")]
    [InlineData("a/b")]
    [InlineData("")]
    [InlineData("..")]
    [InlineData("nul\0")]
    public async Task A_file_that_would_leave_its_folder_is_rejected(string name)
    {
        var written = new MemoryStream();
        using (var writer = new BackupWriter(written))
        {
            await writer.BeginAsync(Header(new BackupFile(name, 1)), TestContext.Current.CancellationToken);
        }

        Assert.Contains("an invalid file entry", Fault(written.ToArray(), full: true), StringComparison.Ordinal);
    }

    private static BackupHeader Header(params BackupFile[] files) =>
        BackupFiles.Header.At(new AppliedPosition(9, 3, 8, 0xabcdef, 1_700_000_000_000_000), 2) with
        {
            Files = [.. files],
        };

    private static string? Fault(byte[] bytes, bool full)
    {
        try
        {
            using var reader = BackupReader.Open(new MemoryStream(bytes), "b");
            if (full)
            {
                reader.ReadFiles(_ => new MemoryStream());
            }
            else
            {
                new IncrementReplay(reader, target: null).Run();
            }

            return null;
        }
        catch (BackupException damaged)
        {
            return damaged.Message;
        }
    }

    /// <summary>The bytes of a golden file, which has their count, and then lines with an offset and bytes.</summary>
    private static byte[] Stored(string name)
    {
        var lines = File.ReadAllLines(Path.Combine(Repository.Root, "tests/Node/Features/Backups/golden", name));
        var bytes = new byte[int.Parse(lines[0].Split(' ')[0], System.Globalization.CultureInfo.InvariantCulture)];
        foreach (var words in lines.Skip(1).Select(line => line.Split(' ')))
        {
            Convert.FromHexString(words[1]).CopyTo(bytes, Convert.ToInt32(words[0], fromBase: 16));
        }

        return bytes;
    }

    private async Task<byte[]> FullAsync()
    {
        await File.WriteAllTextAsync(
            _folder.Sub("CURRENT"),
            "MANIFEST-000004\n",
            TestContext.Current.CancellationToken
        );
        await File.WriteAllBytesAsync(
            _folder.Sub("000012.sst"),
            [.. Enumerable.Range(0, 100).Select(i => (byte)i)],
            TestContext.Current.CancellationToken
        );
        var written = new MemoryStream();
        using var writer = new BackupWriter(written);
        var header = Header(new BackupFile("000012.sst", 100), new BackupFile("CURRENT", 16));
        var hash = await BackupContent.WriteFullAsync(
            writer,
            header,
            _folder.Path,
            TestContext.Current.CancellationToken
        );
        Assert.Equal(System.Security.Cryptography.SHA256.HashData(written.ToArray()), hash);
        Assert.Equal(written.Length, writer.Written);
        return written.ToArray();
    }

    private static async Task<byte[]> IncrementAsync(string kind = BackupHeader.Increment)
    {
        var encoder = new IncrementEncoder();
        encoder.Add(new RecordedTransaction(7, 2, 8, 1_700_000_000_000_000), 2);
        encoder.Add(
            ChangeOperation.Insert,
            "kv"u8,
            "a"u8,
            new Row("a"u8.ToArray(), "one"u8.ToArray(), "text/plain", 7, 7, 1, 5)
        );
        encoder.Add(ChangeOperation.Delete, "users"u8, "ada"u8, null);
        encoder.Add(new RecordedTransaction(8, 3, 9, 1_700_000_000_000_001), 1);
        encoder.Add(
            ChangeOperation.Update,
            "kv"u8,
            "b"u8,
            new Row("b"u8.ToArray(), "two"u8.ToArray(), null, 8, 3, 2, 0)
        );
        encoder.Add(new StoredOutcomeRecord(1_700_000_000_000_001, "key"u8.ToArray(), "record"u8.ToArray()));
        encoder.End(new StoredOutcomeRecord(1_600_000_000_000_000, "first"u8.ToArray(), default));
        var written = new MemoryStream();
        using var writer = new BackupWriter(written);
        var header = Header() with { Kind = kind, Since = 6, Files = default };
        await writer.BeginAsync(header, TestContext.Current.CancellationToken);
        Assert.False(encoder.TryTake(out _));
        Assert.True(encoder.TryTakeLast(out var piece));
        await writer.WritePieceAsync(piece, TestContext.Current.CancellationToken);
        Assert.False(encoder.TryTakeLast(out _));
        await writer.EndAsync(TestContext.Current.CancellationToken);
        return written.ToArray();
    }

    private sealed class Pages(params byte[][] pages) : IReplicaRows
    {
        public System.Collections.Immutable.ImmutableArray<long> Tables => [7];

        public IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync(CancellationToken stop) =>
            pages.Select(page => new ReadOnlyMemory<byte>(page)).ToAsyncEnumerable();
    }
}
