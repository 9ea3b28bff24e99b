using System.Diagnostics;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Features.Backups.S3;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.Node.Features.Backups.Age;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Features.Backups.Archive.ArchivingNode;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Node.Features.Backups.Archive;

/// <summary>Backups in real servers of S3, through a proxy that stalls, rejects requests and loses responses.</summary>
[Long]
public sealed class BucketArchiveTests(S3Servers servers) : IClassFixture<S3Servers>, IAsyncDisposable
{
    private static readonly BackupOwner _owner = BackupOwner.Of(BackupFiles.Header);

    private readonly TemporaryFolder _folder = new();
    private readonly string _url = $"s3://vault/{Guid.NewGuid():n}/prod";
    private readonly List<S3Store> _stores = [];
    private S3Server _server = null!;
    private S3Proxy? _proxy;

    public static TheoryData<string> Servers => [S3Server.Seaweed, S3Server.Rclone];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private S3Proxy Proxy => _proxy!;

    private string[] Reach => ["--s3-endpoint", $"{Proxy.Endpoint}", "--s3-credentials", _server.Credentials, "--json"];

    public async ValueTask DisposeAsync()
    {
        _stores.ForEach(store => store.Dispose());
        await (_proxy?.DisposeAsync() ?? default);
        _folder.Dispose();
    }

    [Theory, MemberData(nameof(Servers))]
    public async Task Archive_survives_rejections_and_lost_responses(string server)
    {
        await ConnectAsync(server);
        var requests = 0;
        Proxy.Fault = _ =>
            (Interlocked.Increment(ref requests) % 7) switch
            {
                2 => ProxyFault.LoseResponse,
                5 => ProxyFault.Unavailable,
                _ => ProxyFault.None,
            };
        await using var node = await CreateAsync();
        node.Start(Store());
        await node.CatchUpAsync();
        await node.ArchiveAsync("a");
        var middle = await node.ArchiveAsync("b");
        await node.ArchiveAsync("c");

        var working = Proxy.Fault;
        Proxy.Fault = _ => ProxyFault.Unavailable;
        Assert.Equal(201, (await node.Node.PutAsync("d", "1")).Status);
        await node.UntilAsync(report => report.AnyError?.Contains("503 SlowDown", StringComparison.Ordinal) == true);
        Proxy.Fault = working;
        var last = await node.ArchiveAsync("e");

        (await RestoreAsync("last")).Reaches(last);
        var time = RestorableRange.Format(RaftCluster.Node.Consensus.UnixTime.FromMicroseconds(middle.Time));
        (await RestoreAsync("middle", "--to-time", time)).Reaches(middle);
        AssertRequestsArePlain();
    }

    [Theory, MemberData(nameof(Servers))]
    public async Task Timeout_is_for_a_part_and_a_lost_completion_counts(string server)
    {
        await ConnectAsync(server);
        var time = new FakeTimeProvider();
        var store = Store(time: time);
        var content = new byte[(2 * S3Connection.PartBytes) + 5];
        new Random(1).NextBytes(content);
        var seen = new HashSet<string>();
        Proxy.Fault = request =>
        {
            // The requests together exceed a timeout, and so does the first attempt at the second part alone.
            var isFirst = seen.Add(request.Method + request.Target);
            var stalls = isFirst && request.Is("PUT", "partNumber=2");
            time.Advance(TimeSpan.FromSeconds(stalls ? 200 : 40));
            var completes = isFirst && request.Is("POST", "uploadId");
            return stalls ? ProxyFault.Stall : (completes ? ProxyFault.LoseResponse : ProxyFault.None);
        };
        var upload = store.WriteAsync(Address(store, 1), 0, to => to.WriteAsync(content, Token).AsTask(), Token);
        await Eventually.HoldsAsync(
            "the upload ends",
            () =>
            {
                // The pauses between attempts run on this clock too.
                time.Advance(TimeSpan.FromMilliseconds(10));
                return upload.IsCompleted;
            }
        );
        Assert.Equal(content.Length, await upload);
        Assert.Equal(4, Proxy.Requests.Count(request => request.Is("PUT", "partNumber")));
        AssertRequestsArePlain();

        Proxy.Fault = _ => ProxyFault.None;
        using var read = new MemoryStream();
        await using var stored = store.OpenRead(Assert.Single(await store.ListAsync(null, Token)));
        stored.CopyTo(read);
        Assert.True(content.AsSpan().SequenceEqual(read.ToArray()));
    }

    [Theory, InlineData("PUT", "partNumber=2"), InlineData("POST", "uploadId")]
    public async Task Long_upload_outlasts_an_outage(string method, string target)
    {
        await ConnectAsync(S3Server.Seaweed);
        var store = Store();
        var content = new byte[S3Connection.PartBytes + 5];
        var failures = 0;
        Proxy.Fault = request =>
            request.Is(method, target) && ++failures <= 6 ? ProxyFault.Unavailable : ProxyFault.None;

        await store.WriteAsync(Address(store, 1), 0, to => to.WriteAsync(content, Token).AsTask(), Token);

        Assert.Equal(content.Length, Assert.Single(await store.ListAsync(null, Token)).Bytes);
        Assert.Single(Proxy.Requests, request => request.Is("PUT", "partNumber=1"));
    }

    [Theory, MemberData(nameof(Servers))]
    public async Task Unfinished_upload_is_no_object_and_is_aborted(string server)
    {
        await ConnectAsync(server);
        var store = Store();
        await Assert.ThrowsAsync<IOException>(() =>
            store.WriteAsync(
                Address(store, 1),
                0,
                async to =>
                {
                    await to.WriteAsync(new byte[S3Connection.PartBytes + 1], Token);
                    throw new IOException("the backup failed");
                },
                Token
            )
        );
        Assert.Empty(await store.ListAsync(null, Token));
        await store.PrepareAsync(_owner, _ => false, Token);
        Assert.DoesNotContain(Proxy.Requests, request => request.Is("DELETE"));
        await store.PrepareAsync(_owner, _ => true, Token);
        await store.PrepareAsync(_owner, _ => true, Token);
        Assert.Single(Proxy.Requests, request => request.Is("DELETE", "uploadId"));
    }

    [Fact]
    public async Task Stalled_full_backup_delays_neither_writes_nor_segments()
    {
        await ConnectAsync(S3Server.Rclone);
        Proxy.Fault = request => request.Is("PUT", ".raftbackup") ? ProxyFault.Stall : ProxyFault.None;
        await using var node = await CreateAsync();
        node.Start(Store());
        await Eventually.HoldsAsync("it stalls", () => Proxy.Requests.Any(each => each.Is("PUT", ".raftbackup")));
        Assert.Equal(201, (await node.Node.PutAsync("a", "1")).Status);
        await Eventually.HoldsAsync("a segment", () => Proxy.Requests.Any(each => each.Is("PUT", ".raftsegment")));

        var backup = (await node.Node.GetAsync("/v1/cluster")).Json.GetProperty("backup");
        Assert.True(backup.GetProperty("upload").GetProperty("bytes").GetInt64() > 0);
        Assert.False(backup.TryGetProperty("archivedRevision", out _));
    }

    [Theory, InlineData(S3Server.Seaweed, "/"), InlineData(S3Server.Rclone, "")]
    public async Task Files_of_a_renamed_node_are_removed_only_below_the_prefix(string server, string lastSlash)
    {
        await ConnectAsync(server);
        await using var node = await CreateAsync();
        await node.Node.PutAsync("a", "1");
        await node.Node.PutAsync("b", "1");
        var history = node.Node.Backups.Owner.History;
        var store = Store(_url + lastSlash, isDirect: true);
        var neighbour = Store(_url + "2", isDirect: true);
        Task PutAsync(S3Store to, string ofHistory, int number) =>
            to.WriteAsync(
                to.AddressOf(ofHistory, $"c-old{number}-e1-20200101T000000000Z-r1-since0.raftsegment"),
                0,
                stream => stream.WriteAsync(new byte[1], Token).AsTask(),
                Token
            );
        await PutAsync(neighbour, history, 0);
        await PutAsync(store, _owner.History, 0);
        await Parallel.ForAsync(0, 1005, Token, async (number, _) => await PutAsync(store, history, number));
        Assert.Equal(1005, (await store.ListAsync(history, Token)).Count);

        node.Start(store, Continuous with { Keep = 1 });
        await Eventually.HoldsAsync(
            "only the full backup is left",
            async () => await store.ListAsync(history, Token) is [{ IsFull: true }]
        );
        Assert.Equal(2, (await store.ListAsync(null, Token)).Count);
        Assert.Single(await neighbour.ListAsync(null, Token));
    }

    [Theory, MemberData(nameof(Servers))]
    public async Task Bucket_records_its_owner_and_another_cluster_is_refused(string server)
    {
        await ConnectAsync(server);
        await using var node = await CreateAsync();
        node.SetHistoryId(1);
        node.Start(Store());
        await node.CatchUpAsync();
        await using var anew = await CreateAsync();
        anew.SetHistoryId(2);
        anew.Start(Store());
        await anew.UntilAsync(report => (report.Error ?? report.Newest?.Name) is not null);
        Assert.Contains("from an earlier cluster", anew.Report.Error, StringComparison.Ordinal);
    }

    [Theory, InlineData("restore", false), InlineData("restore", true), InlineData("verify", false)]
    [InlineData("verify", true)]
    public async Task Raftctl_that_a_signal_ends_leaves_no_clear_rows(string verb, bool isCtrlC)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "it needs signals, and GNU's env");
        await ConnectAsync(S3Server.Rclone);
        File.WriteAllText(_folder.Sub("recipients"), AgeFiles.PublicKey);
        File.WriteAllText(_folder.Sub("key"), AgeFiles.PrivateKey);
        await using var node = await CreateAsync();
        node.Start(Store(), Continuous with { Encryption = new(_folder.Sub("recipients"), _folder.Path) });
        await node.CatchUpAsync();
        await node.ArchiveAsync("a");
        Proxy.Fault = request => request.Is("GET", ".raftsegment") ? ProxyFault.Stall : ProxyFault.None;
        var rows = Directory.CreateDirectory(_folder.Sub("rows")).FullName;
        string[] target = verb == "restore" ? ["--node", "r1", "--data", rows] : ["--scratch", rows];
        var start = UpRun.Raftctl(["backup", verb, _url, "--identity", _folder.Sub("key"), .. target, .. Reach]);
        // Tests that a shell runs in the background would pass on an ignored SIGINT.
        start.ArgumentList.Insert(0, start.FileName);
        start.ArgumentList.Insert(0, "--default-signal=INT");
        start.FileName = "env";
        start.RedirectStandardOutput = start.RedirectStandardError = true;
        using var raftctl = Process.Start(start)!;
        await Eventually.HoldsAsync(
            "it has rows",
            () => Directory.GetFiles(rows, "CURRENT", SearchOption.AllDirectories).Length > 0
        );
        Signals.Send(raftctl.Id, isCtrlC ? Signal.Interrupt : Signal.Terminate);
        // The node's program shares this output, so both have ended when it does.
        await raftctl.StandardError.ReadToEndAsync(Token);
        Assert.Empty(Directory.GetFileSystemEntries(rows));
    }

    [Theory, InlineData(1), InlineData(S3Connection.PartBytes + 1)]
    public async Task Page_of_a_proxy_is_no_stored_object(int bytes)
    {
        await ConnectAsync(S3Server.Rclone);
        Proxy.Fault = request => request.Is("PUT") ? ProxyFault.LoginPage : ProxyFault.None;
        var store = Store();
        var failure = await Assert.ThrowsAsync<IOException>(() =>
            store.WriteAsync(Address(store, 1), 0, to => to.WriteAsync(new byte[bytes], Token).AsTask(), Token)
        );
        Assert.Contains("no ETag", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Page_of_a_proxy_is_no_list_no_content_and_no_deletion()
    {
        await ConnectAsync(S3Server.Rclone);
        var store = Store();
        await store.WriteAsync(Address(store, 1), 0, to => to.WriteAsync(new byte[1], Token).AsTask(), Token);
        var file = Assert.Single(await store.ListAsync(null, Token));
        Proxy.Fault = _ => ProxyFault.LoginPage;
        await using var content = store.OpenRead(file);
        Task[] requests =
        [
            store.ListAsync(null, Token),
            store.ListMarkersAsync(_owner.History, Token),
            store.DeleteAsync(file, Token),
            Task.Run(content.ReadByte, Token),
        ];
        foreach (var request in requests)
        {
            var failure = await Assert.ThrowsAsync<IOException>(() => request);
            Assert.Contains("not from an S3 server", failure.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Object_whose_upload_failed_is_replaced()
    {
        await ConnectAsync(S3Server.Rclone);
        var store = Store();
        await using var node = await CreateAsync();
        node.Start(store);
        await node.CatchUpAsync();
        string? failing = null;
        Proxy.Fault = request =>
            request.Is("PUT", ".raftsegment") && request.Target == (failing ??= request.Target)
                ? ProxyFault.LoseResponse
                : ProxyFault.None;
        var last = await node.ArchiveAsync("a");
        await Eventually.HoldsAsync(
            "it is removed",
            async () =>
                !(await store.ListAsync(null, Token)).Exists(file =>
                    failing!.Contains(file.Name, StringComparison.Ordinal)
                )
        );
        await node.CatchUpAsync();
        (await RestoreAsync("data")).Reaches(last);
    }

    [Fact]
    public async Task Rejected_delete_is_a_warning_and_the_backup_counts()
    {
        await ConnectAsync(S3Server.Rclone);
        Proxy.Fault = request => request.Is("DELETE") ? ProxyFault.Deny : ProxyFault.None;
        await using var node = await CreateAsync();
        node.Start(Store(), Continuous with { Every = TimeSpan.FromMilliseconds(200), Keep = 1 });
        await node.Log.WhenLoggedAsync();
        Assert.All(node.Log.Lines, line => Assert.Matches("old backups could not be removed.*403 AccessDenied", line));
        Assert.Null(node.Report.AnyError);
    }

    [Fact]
    public async Task Foreign_object_stops_a_restore_and_a_restored_cluster_stays_apart()
    {
        await ConnectAsync(S3Server.Seaweed);
        var store = Store();
        await using var node = await CreateAsync();
        await using var restored = await CreateAsync(new History(0x99, Epoch: 2));
        foreach (var each in new[] { node, restored })
        {
            each.Start(store);
            await each.CatchUpAsync();
            await each.ArchiveAsync("a");
        }

        (await RestoreAsync("data")).Fails(ExitCode.Usage, "choose one with --history");
        var history = node.Node.Backups.Owner.History;
        (await RestoreAsync("good", "--history", history)).Reaches(node.Node.Store.Applied);
        (await RunAsync(["verify", node.Report.Newest!.Address, "--quick", .. Reach])).Json.GetProperty("sound");

        var segments = (await store.ListAsync(null, Token)).FindAll(file => file.IsSegment);
        var own = segments.Single(file => file.History == history);
        using var foreign = new MemoryStream();
        await using (var source = store.OpenRead(segments.Single(file => file != own)))
        {
            source.CopyTo(foreign);
        }

        await store.WriteAsync(own.Address, 0, to => to.WriteAsync(foreign.ToArray(), Token).AsTask(), Token);
        (await RestoreAsync("data", "--history", history)).Fails(
            ExitCode.Corrupt,
            $"{own.Address} does not match its file name"
        );
        Assert.False(Directory.Exists(_folder.Sub("data")));
    }

    [Fact]
    public async Task Changed_credentials_are_used_and_no_error_shows_them()
    {
        await ConnectAsync(S3Server.Seaweed);
        var file = _folder.Sub("credentials");
        var right = File.ReadAllText(_server.Credentials);
        File.WriteAllText(file, right.Replace(S3Server.SecretKey, "wrong-secret", StringComparison.Ordinal));
        var time = new FakeTimeProvider();
        var options = new S3Options(Proxy.Endpoint, S3Options.DefaultRegion, file);
        using var store = new S3Store(S3Url.Parse(_url)!, new(options, time, new LogLines()));
        var rejection = await Assert.ThrowsAsync<S3RejectedException>(() => store.ListAsync(null, Token));
        Assert.DoesNotMatch($"wrong-secret|{S3Server.AccessKey}", rejection.Message);

        File.WriteAllText(file, $"[other]\naws_access_key_id = x\n{right}");
        time.Advance(TimeSpan.FromSeconds(5));
        Assert.Empty(await store.ListAsync(null, Token));
    }

    [Fact]
    public async Task A_day_of_segments_restores_in_512_MiB_without_scratch_files()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "it needs the peak memory of a process");
        await using var server = await S3Server.StartAsync(S3Server.Rclone);
        var objects = Directory.CreateDirectory(Path.Combine(server.RcloneBucket, _owner.History)).FullName;
        using var rows = RowStore.Open(_folder.Sub("store"));
        var full = await BackupFiles.FullAsync(rows, _folder.Sub("copy"), _folder.Sub("full"));
        File.Move(_folder.Sub("full"), Path.Combine(objects, PreparedBackup.NameOf(full)));
        for (var since = 0; since < 8640; since++)
        {
            rows.Do(Entries.Put($"key{since}", "value"));
            using var view = rows.Read();
            var header = full.At(view.Position, 0) with { Kind = BackupHeader.Segment, Since = since, Files = default };
            await using var file = File.Create(Path.Combine(objects, PreparedBackup.NameOf(header)));
            using var writer = new BackupWriter(file);
            await BackupContent.WriteIncrementAsync(writer, header, view, Token);
        }

        var start = NodeProcess.Program.With([
            .. $"backup restore s3://vault --node r1 --json --s3-endpoint {server.Endpoint}".Split(' '),
            $"--s3-credentials={server.Credentials}",
            $"--data={_folder.Sub("data")}",
        ]);
        start.RedirectStandardOutput = start.RedirectStandardError = true;
        // With a file in the place of the temporary folder, no scratch file can be made.
        start.Environment["TMPDIR"] = server.Credentials;
        using var restore = Process.Start(start)!;
        var peak = 0L;
        await Eventually.HoldsAsync(
            "the restore ends",
            () =>
            {
                peak = Math.Max(peak, PeakMemoryOf(restore));
                return Task.FromResult(restore.HasExited);
            },
            limit: TimeSpan.FromMinutes(15)
        );
        var output = await restore.StandardOutput.ReadToEndAsync(Token);
        new CommandRun(restore.ExitCode, output, await restore.StandardError.ReadToEndAsync(Token)).Reaches(
            rows.Applied
        );
        Assert.InRange(peak, 1, 512 << 20);
    }

    private static long PeakMemoryOf(Process process)
    {
        try
        {
            process.Refresh();
            return process.PeakWorkingSet64;
        }
        catch (InvalidOperationException)
        {
            // It has ended.
            return 0;
        }
    }

    private static string Address(S3Store store, long revision) =>
        store.AddressOf(_owner.History, PreparedBackup.NameOf(BackupFiles.Header with { Revision = revision }));

    /// <summary>Servers other than Amazon's reject chunked encoding, trailers and the newer checksums.</summary>
    private void AssertRequestsArePlain() =>
        Assert.All(
            Proxy.Requests,
            request =>
            {
                Assert.DoesNotMatch("(?i)chunked|trailer|streaming-|checksum", request.Headers);
                Assert.True(!request.Is("PUT") || request.Headers.Contains("Content-MD5", StringComparison.Ordinal));
            }
        );

    private async Task ConnectAsync(string server)
    {
        _server = await servers.GetAsync(server);
        _proxy = await S3Proxy.StartAsync(_server.Endpoint);
    }

    private S3Store Store(string? url = null, TimeProvider? time = null, bool isDirect = false)
    {
        _stores.Add(new S3Store(S3Url.Parse(url ?? _url)!, _server.Connect(isDirect ? null : Proxy.Endpoint, time)));
        return _stores[^1];
    }

    private Task<CommandRun> RestoreAsync(string data, params string[] words) =>
        RunAsync(["restore", _url, "--data", _folder.Sub(data), "--node", "r1", .. Reach, .. words]);
}
