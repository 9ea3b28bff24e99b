using System.Net;
using System.Text.Json;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Subscriptions;

/// <summary>A webhook receiver on the loopback address. It fails some requests until the run's calm phase.</summary>
internal sealed class Receiver : IDisposable
{
    /// <summary>The subscription.</summary>
    public const string Subscription = "pushed";

    /// <summary>A slow failure is still open when its leader writes progress, and perhaps when that one dies.</summary>
    private static readonly TimeSpan _slowFailure = TimeSpan.FromSeconds(1);

    private readonly HttpListener _listener = new();
    private readonly Journal _journal;
    private readonly Random _chance;

    /// <summary>Begins to listen.</summary>
    public Receiver(Journal journal, Random chance)
    {
        (_journal, _chance) = (journal, chance);
        _listener.Prefixes.Add(Url);
        _listener.Start();
    }

    /// <summary>Where it listens.</summary>
    public string Url { get; } = $"http://127.0.0.1:{FreePorts.Find(1)[0]}/";

    /// <summary>The events of one request. They share its time and its outcome.</summary>
    public static List<DeliveryRecord> Read(JsonElement body, long at, bool isDone)
    {
        List<DeliveryRecord> records = [];
        foreach (var one in body.GetProperty("data").EnumerateArray())
        {
            var key = one.GetProperty("key").GetString()!;
            records.Add(
                new DeliveryRecord
                {
                    Subscription = Subscription,
                    Id = one.GetProperty("id").GetString()!,
                    Key = key,
                    Revision = one.GetProperty("revision").GetInt64(),
                    Follows = records.FindLast(ahead => ahead.Key == key)?.Revision,
                    Begin = at,
                    End = at,
                    Done = isDone,
                }
            );
        }

        return records;
    }

    /// <summary>Runs until it is cancelled.</summary>
    public async Task RunAsync(CancellationToken calm, CancellationToken stop)
    {
        List<Task> answering = [];
        try
        {
            while (true)
            {
                var context = await _listener.GetContextAsync().WaitAsync(stop);
                answering.RemoveAll(answer => answer.IsCompletedSuccessfully);

                // However few requests come, a failure is open most of the time.
                var fails = !calm.IsCancellationRequested && _chance.Next(answering.Count == 0 ? 2 : 20) == 0;
                answering.Add(AnswerAsync(context, succeeds: !fails, stop));
            }
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(answering);
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _listener.Close();

    private async Task AnswerAsync(HttpListenerContext context, bool succeeds, CancellationToken stop)
    {
        try
        {
            // The listener sends the status even when a response is aborted, and it is 200 at first.
            context.Response.StatusCode = 500;
            using var json = await JsonDocument.ParseAsync(context.Request.InputStream, default, stop).WaitAsync(stop);
            var begin = _journal.Now;
            await Until.PassedAsync(succeeds ? TimeSpan.Zero : _slowFailure, stop);
            Read(json.RootElement, begin, succeeds).ForEach(_journal.Add);
            context.Response.StatusCode = succeeds ? 204 : 500;
            context.Response.Close();
        }
        catch (Exception cut)
            when (cut
                    is IOException
                        or HttpListenerException
                        or JsonException
                        or ObjectDisposedException
                        or OperationCanceledException
            )
        {
            // The node was killed in the middle of the request.
            context.Response.Abort();
        }
    }
}
