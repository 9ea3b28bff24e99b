using System.Globalization;
using RaftCluster.Client;
using RaftCluster.Replica;

namespace RaftCluster.Samples.Tasks;

/// <summary>The commands of the task list. All but <c>sync</c> work on the device's file alone.</summary>
internal sealed class TaskList(string file, RaftClusterClient client) : IAsyncDisposable
{
    public const string Help =
        "add KEY TITLE | title KEY TITLE | hours KEY N | done KEY | remove KEY | list | "
        + "offline | online | sync | status | refused | retry | discard | quit";

    private const string Prefix = "ada/";

    private LocalReplica? _replica;

    private LocalReplica Replica => _replica!;

    private ReplicaTable<Job> Tasks => Replica.Table("tasks", AppJson.Default.Job);

    /// <summary>
    /// Opens the file, anew if it is open. A real app stays "online", and the replica waits for a network.
    /// </summary>
    public async Task OpenAsync(bool isOnline)
    {
        await DisposeAsync();
        _replica = await LocalReplica.OpenAsync(
            file,
            client,
            new ReplicaOptions { Scopes = [$"tasks/{Prefix}"], AutoSync = isOnline }
        );
    }

    public Task RunAsync(string line) =>
        line.Split(' ', 3, StringSplitOptions.RemoveEmptyEntries) switch
        {
            ["add", var key, var title] => Tasks.InsertAsync(Prefix + key, new Job(title)),
            ["title", var key, var title] => ChangeAsync(key, job => job with { Title = title }),
            ["hours", var key, var text] when decimal.TryParse(text, CultureInfo.InvariantCulture, out var hours) =>
                ChangeAsync(key, job => job with { Hours = job.Hours + hours }),
            ["done", var key] => ChangeAsync(key, job => job with { Done = true }),
            ["remove", var key] => RemoveAsync(key),
            ["list"] => ListAsync(),
            ["offline"] => OpenAsync(isOnline: false),
            ["online"] => OpenAsync(isOnline: true),
            ["sync"] => Replica.SyncAsync(),
            ["status"] => Console.Out.WriteLineAsync(
                $"{Replica.Status.PendingWrites} pending {Replica.Status.WaitReason}".Trim()
            ),
            ["refused"] => EachRefusedAsync(write =>
                Console.Out.WriteLineAsync($"{write.Code}: {write.Rows[0].Value}")
            ),
            ["retry"] => EachRefusedAsync(write => write.RetryAsync(wins: true)),
            ["discard"] => EachRefusedAsync(write => write.DiscardAsync()),
            [] => Task.CompletedTask,
            _ => Console.Out.WriteLineAsync(Help),
        };

    public async ValueTask DisposeAsync()
    {
        if (_replica is not null)
        {
            await _replica.DisposeAsync();
        }
    }

    private async Task<ReplicaRow<Job>> ReadAsync(string key) =>
        await Tasks.GetAsync(Prefix + key) ?? throw new ArgumentException($"There is no task '{key}'.");

    private async Task ChangeAsync(string key, Func<Job, Job> change)
    {
        var read = await ReadAsync(key);
        await Tasks.PatchAsync(read, change(read.Value));
    }

    private async Task RemoveAsync(string key) => await Tasks.DeleteAsync(await ReadAsync(key));

    private async Task ListAsync()
    {
        await foreach (var row in Tasks.ListAsync())
        {
            var (title, hours, done) = row.Value;
            Console.WriteLine(
                $"[{(done ? 'x' : ' ')}] {row.Key[Prefix.Length..]}: {title}, {hours} "
                    + $"h{(row.IsPending ? " (pending)" : "")}"
            );
        }
    }

    private async Task EachRefusedAsync(Func<RefusedWrite, Task> action)
    {
        foreach (var write in await Replica.RefusedAsync())
        {
            await action(write);
        }
    }
}
