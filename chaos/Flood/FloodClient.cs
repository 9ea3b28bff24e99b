using System.Collections.Concurrent;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text.Json;

namespace RaftCluster.Chaos.Flood;

/// <summary>Makes the attempts of one case, at the leader and at a follower, and counts how they end.</summary>
internal sealed partial class FloodClient(FloodCluster cluster, FloodCase flood, string? token) : IAsyncDisposable
{
    private const int Burst = 50;

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    private readonly HttpMessageInvoker _http = NewHttp();
    private readonly CancellationTokenSource _end = new();
    private readonly List<Task> _attempts = [];
    private readonly ConcurrentDictionary<string, int> _outcomes = new();
    private readonly ConcurrentDictionary<string, bool> _unclear = new();
    private int _overloads;

    /// <summary>The case's name.</summary>
    public string Name => flood.Name;

    /// <summary>The cluster.</summary>
    public FloodCluster Cluster => cluster;

    /// <summary>Cancelled when the flood ends.</summary>
    public CancellationToken End => _end.Token;

    /// <summary>How often a node reported overload.</summary>
    public int Overloads => Volatile.Read(ref _overloads);

    /// <summary>Whether the case is inconclusive unless a node reports overload.</summary>
    public bool NeedsOverload => flood.NeedsOverload;

    /// <summary>The failures that told a client neither what happened nor what to do.</summary>
    public ICollection<string> Unclear => _unclear.Keys;

    /// <summary>A text of a JSON object; null when it has none, or is no JSON.</summary>
    public static string? FieldOf(string json, string name)
    {
        try
        {
            var root = JsonSerializer.Deserialize<JsonElement>(json);
            return root.TryGetProperty(name, out var value) ? $"{value}" : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>Starts the attempts, a few at a time. They continue until this is disposed.</summary>
    /// <param name="share">By what the case's count is divided.</param>
    /// <param name="stop">Cancels the operation.</param>
    public async Task StartAsync(int share, CancellationToken stop)
    {
        var count = share == 1 ? flood.CountAlone : flood.Count / share;
        for (var number = 0; number < count; number++)
        {
            _attempts.Add(AttemptAsync(new Attempt(number, cluster.Targets[number % cluster.Targets.Length])));
            if (number % (Burst / share) == 0)
            {
                await Task.Delay(_pause, stop);
            }
        }
    }

    /// <summary>Disconnects abruptly, like a killed client.</summary>
    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        _http.Dispose();
        await Task.WhenAll(_attempts);
        _connecting.Dispose();
        _end.Dispose();
    }

    /// <inheritdoc/>
    public override string ToString() =>
        $"{Name}: "
        + string.Join(
            ", ",
            _outcomes.OrderByDescending(static one => one.Value).Select(static one => $"{one.Value} {one.Key}")
        );

    private async Task AttemptAsync(Attempt attempt)
    {
        try
        {
            await flood.RunAsync(this, attempt);
            while (flood.Repeats)
            {
                await Task.Delay(_pause, End);
                await flood.RunAsync(this, attempt);
            }
        }
        catch (Exception failed)
            when (failed
                    is HttpRequestException
                        or IOException
                        or SocketException
                        or WebSocketException
                        or OperationCanceledException
                        or ObjectDisposedException
            )
        {
            if (_end.IsCancellationRequested)
            {
                Count("open at the end");
            }
            else
            {
                CountUnclear(failed.GetBaseException().Message);
            }
        }
    }

    private void Count(string outcome) => _outcomes.AddOrUpdate(outcome, 1, static (_, count) => count + 1);

    private void CountOverload(string outcome)
    {
        Interlocked.Increment(ref _overloads);
        Count(outcome);
    }

    private void CountUnclear(string what)
    {
        _unclear[what] = true;
        Count("unclear");
    }
}

/// <summary>One request or connection of a flood.</summary>
/// <param name="Number">Its number, from 0.</param>
/// <param name="Node">Where it goes.</param>
internal readonly record struct Attempt(int Number, Uri Node);
