using RaftCluster.Node.Features.Leaderless;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>A folder that is old, or of another history, gives the cluster nothing that it must not have.</summary>
public sealed class FolderGuardTests
{
    private const ulong Former = 0;
    private const ulong Recovered = 7;
    private const long ForkIndex = 5;

    private static readonly RowOptions _all = new(W: RowOptions.All, R: RowOptions.All);
    private static readonly RowOptions _alone = new(W: 1, R: 1);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Old_folder_of_a_late_member_brings_no_deleted_row_back()
    {
        await using var cluster = await TestPlacement.StartAsync(3, 3);
        var late = cluster[3];
        await late.Node.Local.Open().ChangeTablesAsync(kept => kept.With(late.Table.Created, Completeness.Incomplete));
        await cluster[1].PutAsync("gone", "1", _all);
        var setBack = await late.SaveFolderAsync();
        await cluster[1].DeleteAsync("gone", _all);
        await cluster.ForgetAsync("gone");

        await setBack();
        await RestartWhenStoppedAsync(late);
        await cluster.SettleAsync();

        Assert.Empty(cluster.Having("gone"));
    }

    [Fact]
    public async Task Folder_that_lacks_acknowledged_writes_counts_for_no_read()
    {
        await using var copies = TestCopies.Start(3);
        await copies[1].PutAsync("k", "1", _all);
        var setBack = await copies[3].SaveFolderAsync();
        await copies[1].PutAsync("k", "2", _all);
        await copies[2].PutAsync("k", "3", _all);
        var disk = copies[3].Node.Local.Open().Origin;
        copies.Nodes.ToList().ForEach(node => node.SendsRepairs = false);

        await setBack();
        await copies[3].GetAsync("other");

        Assert.NotEqual(disk, copies[3].Node.Local.Open().Origin);
        Assert.Equal(1, copies[3].Node.IncompleteTables);
        Assert.Equal("3", await copies[3].ValueAsync("k", _alone));
        copies.Nodes.ToList().ForEach(node => node.SendsRepairs = true);
        await Eventually.HoldsAsync("it is filled", () => copies[3].Node.IncompleteTables == 0);
    }

    [Fact]
    public async Task Copy_of_another_members_folder_writes_under_an_id_of_its_own()
    {
        await using var copies = TestCopies.Start(3);
        await copies[1].PutAsync("k", "1", _all);
        await copies[1].StopAsync();
        await copies[3].LoseDiskAsync();
        FolderCopy.Make(Path.Combine(copies[1].Data, "leaderless"), Path.Combine(copies[3].Data, "leaderless"));

        copies[1].Begin();
        copies[3].Begin();

        Assert.NotEqual(copies[1].Node.Local.Open().Origin, copies[3].Node.Local.Open().Origin);
        await copies[3].Logged.WhenLoggedAsync("is a copy of the directory of n1");
        await Eventually.HoldsAsync("it is filled", () => copies[3].Node.IncompleteTables == 0);
        Assert.Equal("1", await copies[3].ValueAsync("k", _all));
    }

    [Fact]
    public async Task Old_folder_is_noticed_after_it_has_written_and_restarted_alone()
    {
        await using var cluster = await TestPlacement.StartAsync(2, 2, n: 2);
        var setBack = await cluster[2].SaveFolderAsync();
        await cluster[1].PutAsync("lost", "1", _all);
        var disk = cluster[2].Node.Local.Open().Origin;

        cluster[2].IsAway = true;
        await setBack();
        for (var row = 0; row < 30; row++)
        {
            await cluster[2].PutAsync($"own{row}", "2", _alone);
        }

        await cluster[2].StopAsync();
        cluster[2].Begin();
        cluster[2].IsAway = false;
        await Eventually.HoldsAsync("it is a new disk", () => cluster[2].Node.Local.Open().Origin != disk);
        await cluster.SettleAsync();

        Assert.Equal((2, 2), (cluster.Having("lost").Length, cluster.Having("own29").Length));
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(-10, true)]
    [InlineData(-10, false)]
    public async Task Folder_from_before_a_new_disk_is_noticed(int clockShiftSeconds, bool hasRows)
    {
        await using var copies = TestCopies.Start(2);
        await (hasRows ? copies[1].PutAsync("k", "1", _all) : copies[1].GetAsync("k", _all));
        var disk = copies[2].Node.Local.Open().Origin;
        var setBack = await copies[2].SaveFolderAsync();
        await copies[2].LoseDiskAsync();
        copies[2].Time.Ahead = TimeSpan.FromSeconds(clockShiftSeconds);
        copies[2].Begin();
        await copies[2].GetAsync("k");
        await Eventually.HoldsAsync("it is filled", () => copies[2].Node.IncompleteTables == 0);
        await copies[1].PutAsync("k", "2", _all);

        await setBack();
        await copies[2].GetAsync("k");

        Assert.NotEqual(disk, copies[2].Node.Local.Open().Origin);
    }

    [Fact]
    public async Task Folder_that_has_lost_nothing_stays_the_same_disk()
    {
        await using var copies = TestCopies.Start(2);
        await copies[1].PutAsync("k", "1", _all);
        var disk = copies[2].Node.Local.Open().Origin;
        for (var start = 0; start < 3; start++)
        {
            await copies[2].StopAsync();
            copies[2].Begin();
            Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("k", $"{start}", _all));
        }

        Assert.Equal(disk, copies[2].Node.Local.Open().Origin);
    }

    [Fact]
    public async Task Folder_names_its_history_before_it_acknowledges_a_row()
    {
        await using var copies = TestCopies.Start(1);

        await copies[1].PutAsync("k", "{}", _all);

        Assert.Equal(copies[1].HistoryId, FolderMetadata.Of(copies[1].Node.Local.Open(), "n1")?.History);
    }

    [Theory]
    [InlineData(0, "{}")]
    [InlineData(-1, null)]
    public async Task Table_keeps_its_rows_only_if_the_recovery_has_kept_it(int fork, string? expected)
    {
        await using var copies = TestCopies.Start(3);
        await copies[1].PutAsync("k", "{}", _all);
        await Task.WhenAll(copies.Nodes.Select(node => node.StopAsync()));
        copies.SetVoters([1]);

        await RecoverAsync(copies, copies[1].Store.Applied.Revision + fork, 1, 2, 3);
        await Eventually.HoldsAsync(
            "all count",
            async () =>
                await copies[2].GetAsync("k", _all) is RowOutcome.Found or RowOutcome.Absent
                && await copies[3].GetAsync("k", _all) is RowOutcome.Found or RowOutcome.Absent
        );

        Assert.Equal(expected, await copies[2].ValueAsync("k", _all));
        Assert.Equal(expected is null ? ["k"] : [], copies[3].LostKeys);
    }

    [Fact]
    public async Task Old_folder_from_which_the_cluster_was_recovered_counts()
    {
        await using var copies = TestCopies.Start(3);
        await copies[1].PutAsync("early", "1", _all);
        var setBack = await copies[1].SaveFolderAsync();
        await copies[1].PutAsync("late", "2", _all);
        await copies[2].PutAsync("late", "3", _all);
        await Eventually.HoldsAsync(
            "n2 has kept the mark",
            () => copies[2].Node.Local.Open().FindMetadata(MetadataKeys.PeerMarks).Length > 0
        );
        await Task.WhenAll(copies.Nodes.Skip(1).Select(node => node.StopAsync()));
        await setBack();
        var disk = copies[1].Node.Local.Open().Origin;
        await copies[1].StopAsync();
        copies.SetVoters([1]);

        await RecoverAsync(copies, copies[1].Store.Applied.Revision, 1, 2, 3);
        await AwaitAdoptionAsync(copies);
        await Eventually.HoldsAsync(
            "n1 serves n2",
            async () => await copies[2].GetAsync("early", _all) is RowOutcome.Found
        );

        Assert.Equal((disk, 0), (copies[1].Node.Local.Open().Origin, copies[1].Node.IncompleteTables));
    }

    [Fact]
    public async Task Folder_from_before_a_recovery_revives_rows_only_when_asked()
    {
        await using var copies = TestCopies.Start(3);
        await copies[1].PutAsync("gone", "1", _all);
        await copies[3].StopAsync();
        copies.SetMembers(1, 2);
        await RecoverAsync(copies, copies[1].Table.Created, 1, 2);
        await Eventually.HoldsAsync(
            "the row is deleted",
            async () => await copies[1].DeleteAsync("gone", _all) is RowOutcome.Removed or RowOutcome.Absent
        );
        await copies.ForgetAsync();

        copies.SetMembers(1, 2, 3);
        await RecoverAsync(copies, copies[1].Table.Created, 3);
        await RestartWhenStoppedAsync(copies[3]);
        await Eventually.HoldsAsync("it is filled", () => copies[3].Node.IncompleteTables == 0);
        Assert.Null(await copies[1].ValueAsync("gone", _all));

        var aside = Assert.Single(Directory.GetDirectories(copies[3].Data, "leaderless.damaged-*"));
        Directory.Move(aside, Path.Combine(copies[3].Data, FolderMerge.FolderName));
        await copies[1].HasAsync("gone", "1");
    }

    [Fact]
    public async Task Disk_that_returns_brings_no_row_that_was_deleted_meanwhile()
    {
        await using var cluster = await TestPlacement.StartAsync(2, 2, n: 1);
        var key = cluster.KeyApartFrom(1);
        await cluster[1].PutAsync(key, "1");
        cluster[2].IsAway = true;
        Assert.True(await cluster[1].Node.Placement.AcceptLossAsync(cluster[1].Table, Cancellation));
        Assert.IsType<RowOutcome.Absent>(await cluster[1].DeleteAsync(key));

        cluster[2].IsAway = false;
        await cluster.SettleAsync();

        Assert.Null(await cluster[1].ValueAsync(key));
    }

    [Fact]
    public async Task Node_that_has_confirmed_a_drop_knows_of_it_after_a_restart()
    {
        await using var copies = TestCopies.Start(2);
        var table = copies[2].Table;
        await copies[2].PutAsync("k", "1", _all);
        copies[1].Drop();
        await copies[2].GetAsync("k", _all);
        Assert.True(await copies[1].Node.Drops.WaitAsync(table.Created, null, TimeSpan.Zero, Cancellation));

        copies[2].IsAway = true;
        await copies[2].StopAsync();
        copies[2].Begin();

        var write = new RequestedWrite { Value = "2"u8.ToArray() };
        Assert.IsType<RowOutcome.TableDropped>(
            await copies[2].Node.Rows.WriteAsync(table, "k"u8.ToArray(), write, _alone, Cancellation)
        );
    }

    [Fact]
    public async Task Low_disks_take_a_row_that_a_read_must_spread()
    {
        await using var copies = TestCopies.Start(2);
        copies[2].IsDiskLow = true;
        copies[2].HasRoomForRepairs = false;
        Assert.IsType<RowOutcome.Unconfirmed>(await copies[1].PutAsync("k", "1"));
        Assert.IsType<RowOutcome.TooFewReplicas>(await copies[1].GetAsync("k"));

        copies[2].HasRoomForRepairs = true;

        Assert.Equal("1", await copies[1].ValueAsync("k"));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Folders_that_an_older_version_ran_after_a_recovery_keep_their_tables(int count)
    {
        await using var copies = TestCopies.Start(count);
        await copies[1].PutAsync("k", "{}", _all);
        foreach (var node in copies.Nodes)
        {
            await NoteAsOlderVersionAsync(node, ForkIndex);
        }

        await RecoverAsync(copies, fork: 0, [.. Enumerable.Range(1, count)]);
        await AwaitAdoptionAsync(copies);

        Assert.Equal("{}", await copies[1].ValueAsync("k", _all));
        Assert.Empty(copies.Nodes.SelectMany(node => Directory.GetFiles(node.Data, "leaderless.lost-*")));
    }

    [Theory, Long]
    [InlineData(ForkIndex - 1, null)]
    [InlineData(ForkIndex, "")]
    [InlineData(ForkIndex, "TABLE\nhistory 0000000000000007\n")]
    public async Task Table_that_may_have_been_the_clusters_is_not_served_empty(long configuration, string? made)
    {
        await using var copies = TestCopies.Start(1);
        await copies[1].PutAsync("k", "{}");
        var table = $"{copies[1].Table.Created}";
        await NoteAsOlderVersionAsync(copies[1], configuration);
        if (made is not null)
        {
            made = made.Replace("TABLE", table, StringComparison.Ordinal);
            await File.WriteAllTextAsync(Path.Combine(copies[1].Data, "leaderless.made"), made, Cancellation);
        }

        await RecoverAsync(copies, fork: 0, 1);
        await AwaitAdoptionAsync(copies);

        Assert.IsType<RowOutcome.TooFewReplicas>(await copies[1].GetAsync("k"));
        Assert.Single(Directory.GetFiles(copies[1].Data, "leaderless.lost-*"));
    }

    private static async Task AwaitAdoptionAsync(TestCopies copies)
    {
        foreach (var node in copies.Nodes)
        {
            await Eventually.HoldsAsync(
                "its folder counts",
                async () => await node.GetAsync("other", _alone) is not RowOutcome.FormerHistory
            );
        }
    }

    /// <summary>Stops a node, and leaves the note of 0.3.0: the former history, and facts without a loss.</summary>
    private static async Task NoteAsOlderVersionAsync(TestHolder node, long configuration)
    {
        await node.StopAsync();
        var facts = new GossipState(node.Current with { Configuration = configuration }).Encode();
        await using var copy = LocalReplica.Open(node.Data, static failed => throw failed);
        await copy.StoreMetadataAsync(() => [.. BitConverter.GetBytes(Former), .. facts.AsSpan(..^(2 * sizeof(long)))]);
    }

    /// <summary>Restarts some nodes in a history of which only the first node knows the fork.</summary>
    private static async Task RecoverAsync(TestCopies copies, long fork, params int[] nodes)
    {
        await Task.WhenAll(nodes.Select(node => copies[node].StopAsync()));
        Ancestry.Of(Recovered, Former, ForkIndex, parentEpoch: 1, earlier: null).ForkedAt(fork).Save(copies[1].Data);
        foreach (var node in nodes)
        {
            copies[node].HistoryId = Recovered;
            copies[node].Epoch = 2;
            copies[node].Begin();
        }
    }

    private static async Task RestartWhenStoppedAsync(TestHolder node)
    {
        await Eventually.HoldsAsync("it notices its old folder", () => node.Stopped is not null);
        await node.StopAsync();
        node.Begin();
    }
}
