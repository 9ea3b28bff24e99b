using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Space;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Platform.Space;

public sealed class NodeSpaceTests : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();

    // Looks come as fast as they can, and what is kept for a while is kept until this clock is told otherwise.
    private readonly LookingTime _time = new();
    private readonly TestVolume _volume = new(total: 10_000, free: 5_000);

    public ValueTask DisposeAsync()
    {
        _folder.Dispose();
        return default;
    }

    [Fact]
    public async Task The_disk_is_low_below_the_reserve_until_there_is_enough()
    {
        await using var space = Space(reserve: 800);
        Assert.Equal(new DiskSpace(10_000, 5_000, 800, 0, IsLow: false), space.Current);

        await LookAsync(space, 799);
        Assert.True(space.Current.IsLow);

        await LookAsync(space, 850);
        Assert.True(space.Current.IsLow);

        await LookAsync(space, 900);
        Assert.False(space.Current.IsLow);
    }

    [Fact, System.Runtime.Versioning.SupportedOSPlatform("linux")]
    public void Unreadable_subdirectory_counts_as_empty()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "needs setfsuid");
        const UnixFileMode readable = (UnixFileMode)0b111_101_101;
        var locked = Directory.CreateDirectory(Path.Combine(_folder.Path, "lost+found"));
        File.WriteAllBytes(Path.Combine(locked.FullName, "hidden"), new byte[100]);
        File.WriteAllBytes(Path.Combine(_folder.Path, "seen"), new byte[7]);
        Assert.Equal(107, FolderSizes.Of(_folder.Path, "store").Other);

        File.SetUnixFileMode(_folder.Path, readable);
        locked.UnixFileMode = UnixFileMode.None;
        var usage = Unprivileged.Run(() => FolderSizes.Of(_folder.Path, "store"));
        locked.UnixFileMode = readable;

        Assert.Equal(7, usage.Other);
    }

    [Fact]
    public void Checkpoint_without_hard_links_counts_in_full()
    {
        Write("store/000001.sst", 1000);
        File.SetLastWriteTimeUtc(_folder.Sub("store/000001.sst"), DateTime.UnixEpoch);
        Write("copy.1/000001.sst", 1000);

        Assert.Equal(1000, FolderSizes.Of(_folder.Path, "store").Snapshots);
    }

    [Fact]
    public async Task Working_room_of_the_store_is_added_to_the_reserve()
    {
        var working = 4_000L;
        await using var space = new NodeSpace(
            "n1",
            _folder.Path,
            () => "store",
            800,
            _volume,
            _time,
            NullLogger.Instance
        );
        space.Budget.Add(() => working, _ => { });
        await LookAsync(space, 4_799);
        Assert.True(space.Current.IsLow);

        working = 3_000;
        await LookAsync(space, 4_798);
        Assert.Equal(new DiskSpace(10_000, 4_798, 800, 3_000, IsLow: false), space.Current);
    }

    [Fact]
    public async Task Default_reserve_is_a_tenth_of_a_small_disk()
    {
        await using var space = Space(reserve: null);
        Assert.Equal(1_000, space.Current.Reserve);
    }

    [Fact]
    public async Task A_disk_that_does_not_say_how_much_it_has_changes_nothing()
    {
        await using var space = Space(reserve: 800);
        _volume.Fault = new IOException("gone");
        await _time.TicksAsync(3);
        _volume.Fault = null;

        await LookAsync(space, 100);
        Assert.True(space.Current.IsLow);
    }

    [Fact]
    public async Task Sizes_are_told_by_what_they_are()
    {
        Write("log/0000000000000001.log", 100);
        Write("log/spare.tmp", 64);
        Write("log/vote", 10);
        Write("store/000001.sst", 1000);
        Write("store/000002.sst", 2000);
        Write("copy.1/000001.sst", 1000);
        foreach (var link in Directory.GetFiles(_folder.Path, "000001.sst", SearchOption.AllDirectories))
        {
            File.SetLastWriteTimeUtc(link, DateTime.UnixEpoch);
        }

        Write("copy.1/000000.sst", 300);
        Write("store.2/000009.sst", 40);
        Write("damaged.1/0000000000000001.log", 7);
        Write("backups/monday/full", 5000);
        Write("identity.json", 3);
        await using var space = Space(reserve: 0);

        var usage = await space.UsageAsync(TestContext.Current.CancellationToken);

        Assert.Equal(
            new DiskUsage
            {
                Log = 110,
                Spare = 64,
                Rows = 3000,
                Snapshots = 340,
                Aside = 7,
                Backups = 5000,
                Other = 3,
            },
            usage
        );
    }

    [Fact]
    public async Task Sizes_are_added_up_again_only_after_a_while()
    {
        Write("store/000001.sst", 1000);
        await using var space = Space(reserve: 0);
        var token = TestContext.Current.CancellationToken;
        Assert.Equal(1000, (await space.UsageAsync(token)).Rows);

        Write("store/000002.sst", 1);
        Assert.Equal(1000, (await space.UsageAsync(token)).Rows);

        _time.Now += NodeSpace.UsageCacheTime;
        Assert.Equal(1001, (await space.UsageAsync(token)).Rows);
    }

    [Fact]
    public async Task The_disk_of_a_folder_of_this_machine_says_how_much_it_has()
    {
        var room = new FolderVolume(_folder.Path).Read();
        Assert.InRange(room.Free, 1, room.Total);
        await using var space = new NodeSpace(
            "n1",
            _folder.Path,
            () => "store",
            0,
            new FolderVolume(_folder.Path),
            _time,
            NullLogger.Instance
        );
        Assert.Equal(room.Total, space.Current.Total);
    }

    private NodeSpace Space(long? reserve) =>
        new("n1", _folder.Path, () => "store", reserve, _volume, _time, NullLogger.Instance);

    private async Task LookAsync(NodeSpace space, long free)
    {
        _volume.Free = free;
        while (space.Current.Free != free)
        {
            await _time.TicksAsync(1);
        }
    }

    private void Write(string name, int length)
    {
        var path = Path.Combine(_folder.Path, name);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        File.WriteAllBytes(path, new byte[length]);
    }

    private sealed class LookingTime : QuickTime
    {
        public TimeSpan Now { get; set; }

        public override long TimestampFrequency => TimeSpan.TicksPerSecond;

        public override long GetTimestamp() => Now.Ticks;
    }
}
