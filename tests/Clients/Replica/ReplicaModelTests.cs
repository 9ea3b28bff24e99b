using System.Text.Json;
using CsCheck;
using RaftCluster.Replica;

namespace RaftCluster.Tests.Replica;

/// <summary>
/// Real replicas and the real merge under lost requests and answers, late duplicates, restarts, copied files,
/// compactions and restores. Each write adds 1 and its own mark to its rows, so the rows tell what was applied.
/// </summary>
public sealed class ReplicaModelTests : DeviceTests
{
    private const int MostDevices = 5;

    private static readonly string[] _keys = ["a", "b", "c"];

    private readonly List<Made> _made = [];

    [Theory, Long]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public async Task Each_write_is_applied_once_or_kept_as_rejected(uint stream)
    {
        _ = ulong.TryParse(Environment.GetEnvironmentVariable("RAFT_TEST_SEED"), out var seed);
        var random = new PCG(stream, seed);
        foreach (var key in _keys)
        {
            await PutAsync(key, "first");
        }

        await (await DeviceAsync()).SyncAsync();
        await (await DeviceAsync()).SyncAsync();
        var backup = Cluster.Backup;
        for (var step = 0; step < 160; step++)
        {
            var device = Devices[(int)random.Next((uint)Devices.Count)];
            backup = random.Next(25) == 0 ? Cluster.Backup : backup;
            await (
                random.Next(100) switch
                {
                    < 45 => WriteAsync(device, random),
                    < 80 => device.SyncAsync((Link)(random.Next(6) % 4)),
                    < 87 when device.Wire.Late.TryDequeue(out var late) => Cluster.SendAsync(
                        "POST",
                        "/v1/uploads",
                        late.Body,
                        late.Headers
                    ),
                    < 92 => device.OpenAsync(),
                    < 95 when Devices.Count < MostDevices => DeviceAsync(copyOf: device),
                    < 98 => CompactAsync(),
                    _ => Cluster.RestoreAsync(backup),
                }
            );
        }

        foreach (var device in Devices.Concat(Devices))
        {
            await device.SyncAsync();
        }

        await CheckAsync();
    }

    private static string MarkOf(RefusedWrite write) =>
        TagsOf(write.Rows[0].Value).Except(TagsOf(write.Rows[0].Base)).Single();

    private static string[] TagsOf(JsonElement? row) => row!.Value.Deserialize(DeviceJson.Default.Job)!.Tags;

    private async Task WriteAsync(Device device, PCG random)
    {
        var (mark, first, retitles) = ($"w{_made.Count}", (int)random.Next(3), random.Next(3) == 0);
        var reads = new List<ReplicaRow<Job>>();
        foreach (var key in _keys.Skip(first).Take(1 + (int)random.Next(2)))
        {
            reads.Add((await device.Tasks.GetAsync(key))!);
        }

        // The last row has the title, so that a conflict comes after a row that could be merged.
        await device.Replica.WriteAsync(
            reads.Select(read =>
                device.Tasks.Patch(
                    read,
                    new Job(retitles && read == reads[^1] ? mark : read.Value.Title, read.Value.Hours + 1)
                    {
                        Tags = [.. read.Value.Tags, mark],
                    }
                )
            )
        );
        _made.Add(new Made(mark, device, reads.ConvertAll(read => read.Key), retitles ? reads[^1].Value.Title : null));
    }

    private async Task CheckAsync()
    {
        var rows = new Dictionary<string, Job>();
        foreach (var key in _keys)
        {
            var row = rows[key] = JsonSerializer.Deserialize(await RowAsync(key), DeviceJson.Default.Job)!;
            Assert.Equal(row.Tags.Length, row.Hours);
        }

        var refused = new Dictionary<Device, Dictionary<string, string>>();
        foreach (var device in Devices)
        {
            Assert.Equal(
                string.Join(' ', _keys.Select(key => $"{key}={rows[key].Title}/{rows[key].Hours}")),
                await device.ShowAsync()
            );
            refused[device] = (await device.Replica.RefusedAsync()).ToDictionary(MarkOf, write => write.Code);
        }

        var titles = _keys.ToDictionary(key => key, _ => "first");
        foreach (var write in _made)
        {
            var isApplied = Assert.Single(write.Keys.Select(key => rows[key].Tags.Contains(write.Mark)).Distinct());
            var code = refused[write.Author].GetValueOrDefault(write.Mark);
            Assert.True(isApplied || code is not null, $"{write.Mark} is lost");
            Assert.False(
                isApplied && code is "conflict" && !Devices.Skip(2).Any(),
                $"{write.Mark} is applied and refused"
            );
            if (isApplied && write.SeenTitle is not null)
            {
                Assert.Equal(titles[write.Keys[^1]], write.SeenTitle);
                titles[write.Keys[^1]] = write.Mark;
            }
        }

        Assert.All(_keys, key => Assert.Equal(titles[key], rows[key].Title));
        Assert.NotEmpty(rows.Values.SelectMany(row => row.Tags));
    }

    private sealed record Made(string Mark, Device Author, List<string> Keys, string? SeenTitle);
}
