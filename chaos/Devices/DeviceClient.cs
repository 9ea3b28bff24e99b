using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Sites;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Devices;

/// <summary>
/// A simulated device that uses the upload protocol. Its faults are being killed before it stores a response, and
/// having its file copied.
/// </summary>
internal sealed class DeviceClient(Site cluster, string name, Random chance)
{
    private static readonly TimeSpan _bound = TimeSpan.FromMinutes(3);
    private static readonly TimeSpan _pace = TimeSpan.FromMilliseconds(150);

    private readonly List<string> _sent = [];
    private int _ids;
    private long _number;

    /// <summary>Where the writes of its present id begin.</summary>
    private int _first;

    public List<DeviceWrite> Writes { get; } = [];

    /// <summary>How often each event happened to it.</summary>
    public Dictionary<string, int> Events { get; } = [];

    /// <summary>Uploads at least once, and until it is stopped. No upload is left without a response.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        do
        {
            await UploadAsync();
            await Until.PassedAsync(_pace * 2 * chance.NextDouble(), stop);
        } while (!stop.IsCancellationRequested);
    }

    private async Task UploadAsync()
    {
        var (writes, body) = await MakeAsync(_number + 1);
        var answer = await InsistAsync(body);
        if (chance.Next(4) == 0)
        {
            Note("killed before it stored an answer");
            answer = await InsistAsync(body);
        }

        Conclude(writes, answer);
        if (answer.Status == 409)
        {
            Note("out of step");
            var last = System.Text.Json.JsonElement.Parse(answer.Body).GetProperty("number").GetInt64();
            Writes
                .Skip(_first)
                .Where(write => write.Number > last)
                .ToList()
                .ForEach(write => write.Refusal ??= "undone");
            (_ids, _number, _first) = (_ids + 1, 0, Writes.Count);
            _sent.Clear();
            return;
        }

        _number++;
        _sent.Add(body);
        if (chance.Next(8) == 0)
        {
            Note("a late duplicate");
            _ = await InsistAsync(_sent[chance.Next(_sent.Count)]);
        }

        if (chance.Next(8) == 0)
        {
            Note("a copy of its file");
            (writes, body) = await MakeAsync(_number);
            Conclude(writes, await InsistAsync(body));
        }
    }

    private async Task<(List<DeviceWrite> Writes, string Body)> MakeAsync(long number)
    {
        var writes = new List<DeviceWrite>();
        for (var count = chance.Next(1, 4); writes.Count < count; )
        {
            var row = chance.Next(DeviceWrite.Rows);
            string[] keys = [DeviceWrite.KeyOf(row), DeviceWrite.KeyOf(row + 1)];
            var title = chance.Next(3) == 0 ? await ReadTitleAsync(keys[1]) : null;
            writes.Add(new DeviceWrite($"{name}.{Writes.Count}", keys, title) { Number = number });
            Writes.Add(writes[^1]);
        }

        var all = string.Join(',', writes.Select(static write => write.ToJson()));
        return (writes, $$"""{"device":"{{name}}-{{_ids}}","number":{{number}},"writes":[{{all}}]}""");
    }

    /// <summary>A title that the row has or had. A device that is offline knows only the first one.</summary>
    private async Task<string> ReadTitleAsync(string key) =>
        chance.Next(4) > 0
        && await cluster.SendAsync("GET", $"/v1/tables/{DeviceWrite.Table}/rows/{key}") is { Fate: Fate.Done } read
            ? read.Json.GetProperty("title").GetString()!
            : "first";

    private static void Conclude(List<DeviceWrite> writes, HttpAnswer answer)
    {
        var refused =
            answer.Status == 409
                ? writes.ToDictionary(static write => write.Mark, static _ => "out-of-step")
                : System
                    .Text.Json.JsonElement.Parse(answer.Body)
                    .GetProperty("refused")
                    .EnumerateArray()
                    .ToDictionary(
                        static one => one.GetProperty("id").GetString()!,
                        static one => one.GetProperty("code").GetString()!
                    );
        writes.ForEach(write => write.Refusal = refused.GetValueOrDefault(write.Mark));
    }

    /// <summary>Resends the same upload, to any node, until it gets a response.</summary>
    private async Task<HttpAnswer> InsistAsync(string body)
    {
        HttpAnswer? last = null;
        return await Until.IsAsync(
            _bound,
            async () => (last = (await cluster.SendAsync("POST", "/v1/uploads", body)).Http)?.Status is 200 or 409
        )
            ? last!
            : throw new HarnessException(
                $"an upload of {name} gets no answer: {last?.Text ?? NodeProcess.Ends(cluster.Nodes)}"
            );
    }

    private void Note(string what) => Events[what] = Events.GetValueOrDefault(what) + 1;
}
