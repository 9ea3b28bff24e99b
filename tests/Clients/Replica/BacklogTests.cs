using System.Text;
using RaftCluster.Replica;
using RaftCluster.Replica.Storage;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Replica;

/// <summary>A device's file with many waiting edits. Work is counted in instructions of SQLite's machine.</summary>
public sealed class BacklogTests : IAsyncLifetime
{
    private const int Batch = 20;

    private static readonly Scope _scope = new("tasks", "");
    private static readonly Rejection _conflict = new("conflict", Detail: null, Row: null, Columns: []);

    private readonly TemporaryFolder _folder = new();
    private SqliteFile _file = null!;
    private DeviceStore _store = null!;
    private long _revision;
    private long _instructions;

    public async ValueTask InitializeAsync()
    {
        Open([_scope]);
        await WriteAsync(() => _store.Rows.EndListing(_scope, revision: 0, TableShape.Free));
    }

    public async ValueTask DisposeAsync()
    {
        await _store.DisposeAsync();
        _file.Dispose();
        _folder.Dispose();
    }

    [Theory, Long]
    [InlineData(int.MaxValue, 0)]
    [InlineData(int.MaxValue, Batch / 2)]
    [InlineData(1, 0)]
    [InlineData(1, Batch / 2)]
    [InlineData(1, Batch)]
    public async Task Ten_times_the_writes_cost_about_ten_times_the_work(int rows, int rejectedOfBatch)
    {
        var small = await CountSyncAsync(400);
        var large = await CountSyncAsync(4000);

        // The tree of one row's edits gets a few levels deeper.
        Assert.InRange(large, small, small * (rows == 1 ? 16 : 11));

        async Task<long> CountSyncAsync(int writes)
        {
            await AddAsync(writes, rows);
            return await CountAsync(() =>
            {
                var first = _revision + 1;
                while (_store.Outbox.HasPendingUpTo(_store.Outbox.Newest))
                {
                    Upload(Batch, isRejected: at => at < rejectedOfBatch);
                }

                for (var revision = first; revision <= _revision; revision++)
                {
                    Download(revision);
                }

                Assert.Equal(0L, _file.Value("SELECT count(*) FROM tops"));
            });
        }
    }

    [Fact]
    public async Task Download_reads_none_of_the_edits_that_wait()
    {
        var alone = await CountAsync(() => Download(++_revision));
        var next = ++_revision;
        await AddAsync(2000, rows: 2000);
        await WriteAsync(() => Upload(1000, isRejected: static _ => false));

        Assert.InRange(await CountAsync(() => Download(next)), 1, 2 * alone);
    }

    [Fact]
    public async Task Finding_no_earlier_write_reads_none_of_the_later()
    {
        await AddAsync(2000, rows: 2000);
        await WriteAsync(() => Upload(1000, isRejected: static _ => false));

        Assert.InRange(await CountAsync(() => Assert.False(_store.Outbox.HasPendingUpTo(1000))), 1, 200);
    }

    [Fact]
    public async Task Opening_reads_applied_edits_only_when_a_scope_is_dropped()
    {
        await AddAsync(1000, rows: 1000);
        await WriteAsync(() => Upload(1000, isRejected: static _ => false));

        await _store.DisposeAsync();
        _instructions = 0;
        Open([_scope]);
        Assert.InRange(_instructions, 1, 1000);
        Assert.Equal(1000L, _file.Value("SELECT count(*) FROM edits"));

        await _store.DisposeAsync();
        Open([]);
        Assert.Equal(0L, _file.Value("SELECT count(*) FROM edits"));
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 10)]
    [InlineData(3, 200)]
    public async Task Row_shows_its_remaining_edits_after_any_removals(int seed, int deleteEvery)
    {
        var random = new Random(seed);
        var downloaded = 0L;
        for (var round = 0; round < 80; round++)
        {
            await WriteAsync(() =>
            {
                for (var left = random.Next(round < 20 ? 60 : 10); left > 0; left--)
                {
                    var isDelete = deleteEvery > 0 && random.Next(deleteEvery) == 0;
                    Add("one", isDelete ? null : $$"""{"c{{random.Next(300)}}":{{random.Next()}}}""");
                }

                Upload(random.Next(1, 30), isRejected: _ => random.Next(3) == 0);
                AssertOverlay();
                while (downloaded < _revision && random.Next(5) < 2)
                {
                    Download(++downloaded);
                    AssertOverlay();
                }
            });
            Assert.Equal(_file.Value("SELECT count(*) FROM writes WHERE state = 0"), (long)_store.Outbox.Pending);

            // What a failed transaction has cached must not outlast it.
            await Assert.ThrowsAsync<IOException>(() =>
                WriteAsync(() =>
                {
                    _store.Edits.Drop([random.NextInt64(_store.Outbox.Newest + 1)]);
                    throw new IOException("a full disk");
                })
            );
        }

        void AssertOverlay()
        {
            var expected = _file
                .Query("SELECT changed, value FROM edits ORDER BY write")
                .Select(RowOverlay.Read)
                .Aggregate((RowOverlay?)null, static (all, edit) => all?.Then(edit) ?? edit);
            var found = _file.Query("SELECT changed, value FROM tops").Select(RowOverlay.Read).SingleOrDefault();
            Assert.Equal(expected?.Changed, found?.Changed);
            Assert.Equal(expected?.Value, found?.Value);
        }
    }

    private void Open(List<Scope> scopes)
    {
        _file = SqliteFile.Open(Path.Combine(_folder.Path, "device.db"));
        SQLitePCL.raw.sqlite3_progress_handler(_file.Handle, 1, CountInstruction, null);
        _store = DeviceStore.Open(_file, scopes);
    }

    private int CountInstruction(object state)
    {
        _instructions++;
        return 0;
    }

    private Task WriteAsync(Action write) => _store.WriteAsync(write, CancellationToken.None);

    private async Task<long> CountAsync(Action write)
    {
        _instructions = 0;
        await WriteAsync(write);
        return _instructions;
    }

    private Task AddAsync(int writes, int rows) =>
        WriteAsync(() =>
        {
            for (var at = 0; at < writes; at++)
            {
                Add($"{at % rows}", $$"""{"n":{{at}}}""");
            }
        });

    private void Add(string key, string? value)
    {
        List<ReplicaChange> changes =
        [
            new(_scope.Table, key, "{}"u8.ToArray(), value is null ? null : Encoding.UTF8.GetBytes(value)),
        ];
        _store.Outbox.Add(changes, ReplicaChange.ToJson(changes), wins: false);
    }

    /// <summary>Packs an upload, and records the response that a cluster would give at its next revision.</summary>
    private void Upload(int writes, Func<int, bool> isRejected)
    {
        var ids = _store.Outbox.Unsent().Take(writes).Select(static write => write.Id).ToList();
        if (_store.Uploads.Next(writes, Outbox.MaxUploadLength) is { } upload)
        {
            var rejected = ids.Where((_, at) => isRejected(at)).ToDictionary(static id => id, static _ => _conflict);
            _store.Uploads.RecordResponse(upload, ++_revision, rejected, DateTimeOffset.UnixEpoch);
        }
    }

    private void Download(long revision)
    {
        _store.Rows.ApplyChanges(_scope, revision, [], revision + 1);
        _store.Edits.DropDownloaded(revision, revision + 1);
    }
}
