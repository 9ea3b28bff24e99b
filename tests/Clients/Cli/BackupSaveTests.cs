using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.Node.Features.Backups;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Client;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Cli;

/// <summary><c>raftctl backup save</c> against nodes that answer as they are told.</summary>
public sealed class BackupSaveTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly List<TcpClient> _connections = [];

    private string File => _folder.Sub("a.raftbackup");

    public void Dispose()
    {
        _connections.ForEach(connection => connection.Dispose());
        _folder.Dispose();
    }

    [Fact]
    public async Task A_follower_makes_it_and_the_leader_when_the_follower_can_not()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using (leader)
        await using (follower)
        {
            await leader.PutAsync("a", "1");
            Assert.Equal("n2", (await SaveAsync(leader, File)).GetProperty("node").GetString());

            follower.Copies.Failure = new StorageException("rows", StorageFault.DiskFull, "no room");
            var prompt = new Prompt { Endpoints = leader.Self.Url.ToString() };
            Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("backup", "save", _folder.Sub("b.raftbackup"), "--json"));
            Assert.Equal("n1", JsonElement.Parse(prompt.Out).GetProperty("node").GetString());
            Assert.Contains(
                "the backup from n2 failed, trying n1: store in rows: no room",
                prompt.Error,
                StringComparison.Ordinal
            );

            // A node that was named is not passed over.
            Assert.Equal(
                ExitCodes.Unavailable,
                await prompt.RunAsync("backup", "save", _folder.Sub("c.raftbackup"), "--node", "n2")
            );
            Assert.Equal(
                ExitCodes.NotFound,
                await prompt.RunAsync("backup", "save", _folder.Sub("c.raftbackup"), "--node", "n9")
            );
            Assert.Equal(
                ["a.raftbackup", "b.raftbackup"],
                Directory.GetFiles(_folder.Path).Select(Path.GetFileName).Order(StringComparer.Ordinal)
            );
        }
    }

    [Fact]
    public async Task Damage_that_is_found_late_starts_the_file_again_at_the_next_node()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        await leader.PutAsync("a", "1");
        var check = new TaskCompletionSource();
        follower.Copies.Verified = check.Task;
        var prompt = new Prompt { Endpoints = leader.Self.Url.ToString(), Time = new VirtualTime() };

        var saving = prompt.RunAsync("backup", "save", File, "--local", "--timeout", "1s");
        await Eventually.HoldsAsync(
            "the file has the follower's bytes",
            () => new FileInfo(File + ".part") is { Exists: true, Length: > 0 }
        );
        // Damage would end the node, which is this process.
        check.SetException(new IOException("a block can't be read"));

        Assert.True(await saving == ExitCodes.Ok, prompt.Error);
        using var reader = BackupReader.Open(BackupInput.OpenFile(File), File);
        reader.ReadFiles(_ => Stream.Null);
        Assert.Equal(("n1", true), (reader.Header.Node, reader.IsAtEnd));
    }

    [Fact]
    public async Task Damage_that_is_found_within_the_timeout_spares_standard_output()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        var check = new TaskCompletionSource();
        follower.Copies.Verified = check.Task;
        var prompt = new Prompt { Endpoints = leader.Self.Url.ToString() };

        var saving = prompt.RunAsync("backup", "save", "-", "--timeout", "10m");
        await Eventually.HoldsAsync("the follower has a copy", () => follower.Copies.InUse == 1);
        check.SetException(new IOException("a block can't be read"));

        Assert.True(await saving == ExitCodes.Ok, prompt.Error);
        Assert.Contains("from n1", prompt.Error, StringComparison.Ordinal);
        Assert.Equal(0, follower.Copies.InUse);
    }

    [Fact]
    public async Task Nodes_that_hang_are_passed_over_within_the_timeout()
    {
        var members = TestNode.Members(3);
        await using var node = await TestNode.StartAsync(members[0], members);
        node.Consensus.Lead();
        // The system takes connections for them, and nobody ever answers.
        using var second = new TcpListener(IPAddress.Loopback, members[1].Url.Port);
        using var third = new TcpListener(IPAddress.Loopback, members[2].Url.Port);
        second.Start();
        third.Start();
        var time = new VirtualTime();
        var prompt = new Prompt { Endpoints = node.Self.Url.ToString(), Time = time };

        var saving = prompt.RunAsync("backup", "save", File, "--timeout", "3s", "--json");
        await AskedAsync(second);
        await AskedAsync(third);
        time.Advance(TimeSpan.FromSeconds(0.75));

        Assert.True(await saving == ExitCodes.Ok, prompt.Error);
        Assert.Equal("n1", JsonElement.Parse(prompt.Out).GetProperty("node").GetString());
        Assert.Contains("n2 does not respond, and is skipped", prompt.Error, StringComparison.Ordinal);
        Assert.Contains("n3 does not respond, and is skipped", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_that_was_named_and_hangs_is_given_up_after_the_timeout()
    {
        var members = TestNode.Members(2);
        await using var node = await TestNode.StartAsync(members[0], members);
        node.Consensus.Lead();
        using var hanging = new TcpListener(IPAddress.Loopback, members[1].Url.Port);
        hanging.Start();
        var time = new VirtualTime();
        var prompt = new Prompt { Endpoints = node.Self.Url.ToString(), Time = time };

        var saving = prompt.RunAsync("backup", "save", File, "--timeout", "3s", "--node", "n2");
        await AskedAsync(hanging);
        time.Advance(TimeSpan.FromSeconds(0.75));
        await AskedAsync(hanging);
        time.Advance(TimeSpan.FromSeconds(2.25));

        Assert.Equal(ExitCodes.Unavailable, await saving);
        Assert.Contains("it did not start in time", prompt.Error, StringComparison.Ordinal);
        Assert.Contains("a longer --timeout", prompt.Error, StringComparison.Ordinal);
        Assert.Empty(Directory.GetFiles(_folder.Path));
    }

    [Theory]
    [InlineData("nothing", ExitCodes.Ok, "from n2")]
    [InlineData("the best fails", ExitCodes.Unavailable, "n1 has an older copy than n2")]
    [InlineData("the other has a longer log", ExitCodes.Unavailable, "the Raft log of n1 has entries that n2 lacks")]
    [InlineData("the other leads", ExitCodes.Ok, "from n2")]
    public async Task Local_backup_without_a_leader_is_of_the_best_copy_or_fails(string what, int code, string text)
    {
        var members = TestNode.Members(2);
        await using var stale = await TestNode.StartAsync(members[0], members);
        await using var best = await TestNode.StartAsync(members[1], members);
        best.Consensus.Do(Entries.Put("a", "1"));
        if (what == "the best fails")
        {
            best.Copies.Failure = new StorageException("rows", StorageFault.DiskFull, "no space");
        }
        else if (what == "the other has a longer log")
        {
            stale.Consensus.Shown = status => status with { LastIndex = 9 };
        }
        else if (what == "the other leads")
        {
            stale.Consensus.Lead();
        }

        var prompt = new Prompt { Endpoints = stale.Self.Url.ToString() };

        Assert.Equal(code, await prompt.RunAsync("backup", "save", File, "--local"));
        Assert.Contains(text, prompt.Out + prompt.Error, StringComparison.Ordinal);
        Assert.Equal(code == ExitCodes.Ok, Path.Exists(File));
    }

    [Fact]
    public async Task Emptied_nodes_of_another_cluster_id_do_not_outvote_the_survivor()
    {
        var members = TestNode.Members(3);
        await using var first = await StartEmptiedAsync(0);
        await using var second = await StartEmptiedAsync(1);
        await using var survivor = await TestNode.StartAsync(members[2], members);
        survivor.Consensus.Do(Entries.Put("a", "1"));
        var prompt = new Prompt { Endpoints = string.Join(',', members.Select(member => member.Url)) };

        var code = await prompt.RunAsync("backup", "save", File, "--local");

        Assert.True(code == ExitCodes.Ok, prompt.Error);
        Assert.Contains("from n3", prompt.Out + prompt.Error, StringComparison.Ordinal);

        Task<TestNode> StartEmptiedAsync(int index) =>
            TestNode.StartAsync(members[index], members, options => options with { ClusterId = 7 }, history: new(7, 1));
    }

    [Fact]
    public async Task Node_that_has_never_caught_up_refuses_a_local_backup()
    {
        var members = TestNode.Members(2);
        await using var empty = await TestNode.StartAsync(members[0], members);
        empty.Consensus.Shown = status => status with { IsNew = true };
        var prompt = new Prompt { Endpoints = empty.Self.Url.ToString() };

        var code = await prompt.RunAsync("backup", "save", File, "--local", "--node", "n1", "--timeout", "1s");

        Assert.Equal(ExitCodes.Unavailable, code);
        Assert.Contains("has not caught up since", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Backup_overwrites_no_file_unasked()
    {
        await using var node = await TestNode.LeaderAsync();
        await System.IO.File.WriteAllTextAsync(File, "mine", TestContext.Current.CancellationToken);
        var prompt = new Prompt { Endpoints = node.Self.Url.ToString() };
        Assert.Equal(ExitCodes.Local, await prompt.RunAsync("backup", "save", File));
        Assert.Contains("already exists", prompt.Error, StringComparison.Ordinal);
        Assert.Equal("mine", await System.IO.File.ReadAllTextAsync(File, TestContext.Current.CancellationToken));
        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("backup", "save", File, "--force"));
        using var reader = BackupReader.Open(BackupInput.OpenFile(File), File);
        Assert.Equal("n1", reader.Header.Node);
    }

    [Fact]
    public async Task An_increment_goes_on_a_file_or_a_revision()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a", "1");
        await SaveAsync(node, File);
        await node.PutAsync("a", "2");
        var made = await SaveAsync(node, _folder.Sub("b"), "--since", File);
        Assert.Equal(
            (1, 2, "increment"),
            (
                made.GetProperty("since").GetInt64(),
                made.GetProperty("revision").GetInt64(),
                made.GetProperty("kind").GetString()
            )
        );
        Assert.Equal(0, (await SaveAsync(node, _folder.Sub("c"), "--since", "0")).GetProperty("since").GetInt64());

        var prompt = new Prompt { Endpoints = node.Self.Url.ToString() };
        Assert.Equal(
            ExitCodes.Usage,
            await prompt.RunAsync("backup", "save", _folder.Sub("d"), "--since", _folder.Sub("absent"))
        );
        Assert.Contains("neither a revision nor a backup", prompt.Error, StringComparison.Ordinal);
        Assert.Equal(ExitCodes.Rejected, await prompt.RunAsync("backup", "save", _folder.Sub("d"), "--since", "9"));

        await node.PutAsync("a", "3");
        await node.SendAsync("POST", "/v1/compact", """{"revision":3}""", "Content-Type: application/json");
        Assert.Equal(ExitCodes.Rejected, await prompt.RunAsync("backup", "save", _folder.Sub("d"), "--since", File));
        Assert.Contains("Take a full backup", prompt.Error, StringComparison.Ordinal);

        // The base is of another cluster.
        await BackupFiles.IncrementAsync(node.Store, 4, _folder.Sub("stranger"));
        Assert.Equal(
            ExitCodes.Rejected,
            await prompt.RunAsync("backup", "save", _folder.Sub("d"), "--since", _folder.Sub("stranger"))
        );
        Assert.Contains("the base backup is from cluster 0123456789abcdef", prompt.Error, StringComparison.Ordinal);
        Assert.DoesNotContain(Directory.GetFiles(_folder.Path), file => Path.GetFileName(file).StartsWith('d'));
    }

    [Fact]
    public async Task Standard_output_gets_the_bytes_alone()
    {
        await using var node = await TestNode.LeaderAsync();
        var prompt = new Prompt { Endpoints = node.Self.Url.ToString() };
        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("backup", "save", "-"));
        Assert.StartsWith("RAFTBKUP", prompt.Out, StringComparison.Ordinal);
        Assert.Contains("saved standard output: revision 0", prompt.Error, StringComparison.Ordinal);
    }

    /// <summary>Waits for raftctl's own request: the first node prepares connections to the others, too.</summary>
    private async Task AskedAsync(TcpListener hanging)
    {
        var begin = new byte[3];
        while (!begin.AsSpan().SequenceEqual("GET"u8))
        {
            var connection = await hanging.AcceptTcpClientAsync(TestContext.Current.CancellationToken);
            _connections.Add(connection);
            await connection.GetStream().ReadExactlyAsync(begin, TestContext.Current.CancellationToken);
        }
    }

    private static async Task<JsonElement> SaveAsync(TestNode node, string file, params string[] words)
    {
        var prompt = new Prompt { Endpoints = node.Self.Url.ToString() };
        Assert.True(await prompt.RunAsync(["backup", "save", file, "--json", .. words]) == ExitCodes.Ok, prompt.Error);
        return JsonElement.Parse(prompt.Out);
    }
}
