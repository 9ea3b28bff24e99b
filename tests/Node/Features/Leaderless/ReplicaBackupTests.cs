using System.Text;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>Tables without a leader in backups.</summary>
public sealed class ReplicaBackupTests : IDisposable
{
    private static readonly RowOptions All = new(W: RowOptions.All);

    private readonly TemporaryFolder _folder = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public async Task A_restore_to_before_a_drop_has_the_rows_of_the_earlier_file(int format)
    {
        await using var node = await TestNode.LeaderAsync();
        var dropped = await FillAsync(node, "dropped", "a", "b");
        var stays = await FillAsync(node, "stays", "a");
        var full = await SaveAsync(node, "full", "", format);
        await node.SendAsync("PUT", "/v1/tables/stays/rows/c", "{}");
        var before = await FillAsync(node, "brief", "a");
        await node.SendAsync("DELETE", "/v1/tables/dropped");
        await node.SendAsync("DELETE", "/v1/tables/brief");
        var increment = await SaveAsync(node, "increment", $"?since={stays}", format);

        Assert.Contains(
            "dropped 2, stays 1;",
            (await RunAsync("verify", full, "--scratch", _folder.Path)).Output,
            StringComparison.Ordinal
        );
        Assert.Contains(
            ", stays 2;",
            (await RunAsync("verify", full, increment, "--scratch", _folder.Path)).Output,
            StringComparison.Ordinal
        );
        var (output, error) = await RunAsync(
            "restore",
            full,
            increment,
            "--to-revision",
            $"{before}",
            "--data",
            _folder.Sub("data"),
            "--node",
            "n1"
        );
        Assert.Contains($"dropped: 2 rows, as they were when {full} was made", output, StringComparison.Ordinal);
        Assert.Contains($"stays: 2 rows, as they were when {increment} was made", output, StringComparison.Ordinal);
        Assert.Contains("brief has no leader and is empty", error, StringComparison.Ordinal);
        Assert.Equal(
            [(stays, "a"), (stays, "c"), (dropped, "a"), (dropped, "b")],
            ReplicaDump
                .Read(Path.Combine(_folder.Sub("data"), ReplicasFile.Restored))
                .Select(row => (StorageKeys.TableOf(row.StorageKey), KeyOf(row.StorageKey)))
        );
    }

    [Fact]
    public async Task Dead_rows_stay_out_and_an_unreadable_one_stops_nothing()
    {
        await using var copies = TestCopies.Start(2);
        await copies[1].PutAsync("expired", "1", All, ttlMs: 3_600_000);
        await copies[1].PutAsync("later", "1", All, ttlMs: 10_800_000);
        await copies[1].DeleteAsync("deleted", All);
        await copies[2]
            .Node.Local.Open()
            .ApplyAsync([
                new ReplicaWrite(StorageKeys.Of(copies[2].Table.Created, "damaged"u8), _ => new byte[] { 9 }),
            ]);
        (copies[1].Time.Ahead, copies[2].Time.Ahead) = (TimeSpan.FromDays(1), TimeSpan.FromHours(2));

        var file = await copies[1].BackUpAsync();
        Assert.Equal(["damaged", "later"], ReplicaDump.Read(file).Select(row => KeyOf(row.StorageKey)));
    }

    [Theory]
    [InlineData("08")]
    [InlineData("0800" + "0000000000000001" + "0200")]
    [InlineData("0800" + "0000000000000001" + "02000000" + "09")]
    [InlineData("0800" + "0000000000000001" + "FFFFFF7F")]
    [InlineData("0800" + "0000000000000001" + "FFFFFFFF")]
    public void File_that_ends_within_a_row_is_rejected(string hex)
    {
        var path = _folder.Sub("rows");
        File.WriteAllBytes(path, Convert.FromHexString(hex));

        Assert.Throws<EndOfStreamException>(() => ReplicaDump.Read(path).ToList());
    }

    [Fact]
    public async Task A_low_disk_streams_the_rows_of_others()
    {
        await using var copies = TestCopies.Start(3);
        copies[3].IsDiskLow = true;
        await Task.WhenAll(
            Enumerable.Range(0, 5).Select(key => copies[1].PutAsync($"{key}", new string('1', 600_000)))
        );

        var rows = await copies[3].Node.StartBackupAsync(isLocal: false, Cancellation);
        var pages = await rows!.ReadAsync(Cancellation).Select(page => page.Length).ToListAsync(Cancellation);
        Assert.Equal([2, 2, 1], pages.Where(bytes => bytes > 0).Select(bytes => bytes / 600_000));
    }

    [Fact]
    public async Task One_of_two_owners_is_enough_and_none_is_not()
    {
        await using var cluster = await TestPlacement.StartAsync(3, 3, n: 2);
        await Task.WhenAll(Enumerable.Range(0, 40).Select(key => cluster[1].PutAsync($"{key}", "1")));

        cluster[3].IsAway = true;
        var file = await cluster[1].BackUpAsync();
        Assert.Equal(40, ReplicaDump.Read(file).Count());

        cluster[2].IsAway = true;
        var missing = await Assert.ThrowsAsync<MissingReplicasException>(cluster[1].BackUpAsync);
        Assert.Equal("carts", Assert.Single(missing.Tables).Name);
        Assert.Empty(await missing.ReadOthers().ReadAsync(Cancellation).ToListAsync(Cancellation));
    }

    [Theory, InlineData("\"w\":1"), InlineData("\"sloppy\":true")]
    public async Task One_of_two_owners_is_too_few_if_writes_need_only_one(string setting)
    {
        await using var cluster = await TestPlacement.StartAsync(2, 2, n: 2);
        var definition = $$"""{"leaderless":{"partitions":8,"n":2,{{setting}} },"key":"given","conflicts":"newest"}""";
        cluster[1].Define(definition);

        cluster[2].IsAway = true;
        await Assert.ThrowsAsync<MissingReplicasException>(cluster[1].BackUpAsync);
    }

    [Fact]
    public async Task A_drop_during_a_backup_fails_it()
    {
        await using var copies = TestCopies.Start(1);
        await copies[1].PutAsync("42", "1");
        var rows = await copies[1].Node.StartBackupAsync(isLocal: true, Cancellation);
        copies.Drop();
        await Assert.ThrowsAsync<IOException>(async () =>
            await rows!.ReadAsync(Cancellation).ToListAsync(Cancellation)
        );
    }

    [Fact]
    public async Task Rows_that_were_left_out_come_from_no_other_backup()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/carts", """{"leaderless":{"n":1,"partitions":1}}""");
        await node.SendAsync("PUT", "/v1/tables/carts/rows/42", "{}");
        var monday = await SaveAsync(node, "monday", "", 3);
        await node.SendAsync("DELETE", "/v1/tables/carts/rows/42");
        var tuesday = await SaveAsync(node, "tuesday", "", 3);
        await RunAsync("restore", tuesday, "--rows-later", "--data", _folder.Sub("data"), "--node", "n1");
        var awaited = BitConverter.ToInt64(
            await File.ReadAllBytesAsync(
                Path.Combine(_folder.Sub("data"), LocalReplicaManager.RowsLaterName),
                Cancellation
            )
        );

        await using var cluster = await TestPlacement.StartAsync(1, 1, n: 1);
        var layout = cluster.Report.Layout;
        var waiting = layout with { Version = layout.Version + 1, AwaitedBackup = awaited };
        await cluster.ProposeAsync(
            EntryCodec.EncodeTransaction(Transaction.Of(PlacementRows.Put("carts", waiting))),
            Cancellation
        );

        var placement = cluster[1].Node.Placement;
        Assert.IsType<RowOutcome.NotLoaded>(await cluster[1].GetAsync("42"));
        Assert.Contains("not the last file", placement.RejectBackup([FirstRowOf(monday)]), StringComparison.Ordinal);
        Assert.Null(placement.RejectBackup([FirstRowOf(tuesday)]));
    }

    [Theory, InlineData("local", true), InlineData("linearizable", false)]
    public async Task Loading_rows_warns_of_a_local_backup(string consistency, bool warns)
    {
        await using var node = await TestNode.LeaderAsync();
        await FillAsync(node, "carts", "a");
        using var error = new StringWriter();

        BackupRows.Print(BackupInput.Of(await SaveAsync(node, "full", "", 3, consistency)), Stream.Null, error);

        Assert.Equal(warns, error.ToString().Contains("rows may be missing", StringComparison.Ordinal));
    }

    private static StoredReplicaRow FirstRowOf(string backup)
    {
        using var output = new MemoryStream();
        BackupRows.Print(BackupInput.Of(backup), output, TextWriter.Null);
        ReadOnlySpan<byte> rows = output.ToArray();
        return ReplicaDump.ReadNext(ref rows)!.Value;
    }

    private static string KeyOf(byte[] place) => Encoding.UTF8.GetString(place.AsSpan(StorageKeys.PrefixLength));

    private static async Task<long> FillAsync(TestNode node, string table, params string[] keys)
    {
        var created = (await node.SendAsync("PUT", $"/v1/tables/{table}", """{"leaderless":{}}""")).Revision;
        await Task.WhenAll(keys.Select(key => node.SendAsync("PUT", $"/v1/tables/{table}/rows/{key}", "{}")));
        return created;
    }

    private static async Task<(string Output, string Error)> RunAsync(params string[] words)
    {
        using var output = new StringWriter();
        using var error = new StringWriter();
        Assert.True(await BackupCommand.RunAsync(words, output, error) == 0, error.ToString());
        return (output.ToString(), error.ToString());
    }

    /// <summary>Rewrites a backup in format 2, which has the leaderless rows as its last file.</summary>
    private async Task<byte[]> InFormat2Async(byte[] backup)
    {
        using var reader = BackupReader.Open(new MemoryStream(backup), "backup");
        var folder = Directory.CreateDirectory(_folder.Sub(reader.Header.Kind + ".files")).FullName;
        using var leaderless = new MemoryStream();
        reader.OpenLeaderlessTarget = file =>
            file.Name == ReplicasFile.Name ? leaderless : File.Create(Path.Combine(folder, file.Name));
        List<byte[]> pieces = [];
        while (reader.Header.IsIncrement && reader.NextPiece() is { } piece)
        {
            pieces.Add(piece);
        }

        if (!reader.Header.IsIncrement)
        {
            reader.ReadFiles(reader.OpenLeaderlessTarget);
        }

        await File.WriteAllBytesAsync(Path.Combine(folder, ReplicasFile.Name), leaderless.ToArray(), Cancellation);
        var rows = new BackupFile(ReplicasFile.Name, leaderless.ToArray().Length);
        var header = reader.Header with
        {
            Files = reader.Header.IsIncrement ? [rows] : reader.Header.Files.Add(rows),
            Leaderless = default,
        };
        using var written = new MemoryStream();
        using var writer = new BackupWriter(written);
        await writer.BeginAsync(header, Cancellation);
        foreach (var piece in pieces)
        {
            await writer.WritePieceAsync(piece, Cancellation);
        }

        foreach (var file in header.Files)
        {
            await writer.WriteFileAsync(file, Path.Combine(folder, file.Name), Cancellation);
        }

        await writer.EndAsync(Cancellation);
        return written.ToArray();
    }

    private async Task<string> SaveAsync(
        TestNode node,
        string name,
        string query,
        int format,
        string consistency = "linearizable"
    )
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, $"/v1/snapshot{query}");
        request.Headers.Add("Raft-Consistency", consistency);
        using var answer = await node.Http.SendAsync(request, Cancellation);
        var bytes = await answer.EnsureSuccessStatusCode().Content.ReadAsByteArrayAsync(Cancellation);
        Assert.Equal(3, bytes[8]);
        bytes = format == 2 ? await InFormat2Async(bytes) : bytes;
        Assert.Equal(format, bytes[8]);
        await File.WriteAllBytesAsync(_folder.Sub(name), bytes, Cancellation);
        return _folder.Sub(name);
    }
}
