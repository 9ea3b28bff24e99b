using System.Net;
using System.Runtime.CompilerServices;
using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>A device that has uploaded writes: a program that keeps an offline copy of rows.</summary>
/// <param name="Key">The SHA-256 of its id, in hexadecimal digits.</param>
/// <param name="Token">The token whose quota it counts against; null for none.</param>
/// <param name="Number">The number of its last upload.</param>
/// <param name="Revision">The revision of that upload.</param>
/// <param name="Refused">How many writes of that upload were rejected.</param>
public sealed record DeviceInfo(string Key, string? Token, long Number, long Revision, int Refused);

/// <summary>
/// Lists and removes the devices whose last upload the cluster has on record. Requires an administrator's token.
/// </summary>
public sealed class DeviceCatalog
{
    /// <summary>
    /// The request for a page of devices. Their keys are hexadecimal, so <c>end=g</c> includes them all. It leaves out
    /// the later rows of the table, which track the tokens' quota usage.
    /// </summary>
    private const string Rows = "/v1/tables/$devices/rows?end=g&limit=100";

    private readonly Dispatcher _dispatcher;
    private readonly Requests _requests;

    internal DeviceCatalog(Dispatcher dispatcher, Requests requests)
    {
        _dispatcher = dispatcher;
        _requests = requests;
    }

    /// <summary>
    /// Lists all devices in key order. A device that is added or removed during the listing may be missing.
    /// </summary>
    /// <param name="cancellation">Cancels the call.</param>
    public async IAsyncEnumerable<DeviceInfo> ListAsync(
        [EnumeratorCancellation] CancellationToken cancellation = default
    )
    {
        var owner = _dispatcher.GetOwner();
        for (var target = Rows; ; )
        {
            var call = _requests.Read("device.list", target, ReadOptions.Default) with { Owner = owner };
            var page = Read((await _dispatcher.SendAsync(call, cancellation)).Body);
            if (page.Count == 0)
            {
                yield break;
            }

            foreach (var device in page)
            {
                yield return device;
            }

            // Appending a character gives a start just after the page's last key.
            target = $"{Rows}&start={page[^1].Key}0";
        }
    }

    /// <summary>
    /// Forgets a device, which frees its part of a token's quota. If it is still in use, it gets a new id, and its
    /// pending writes are rejected with <c>out-of-step</c>.
    /// </summary>
    /// <param name="key">Its <see cref="DeviceInfo.Key"/>.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <returns>Whether the device existed.</returns>
    public async Task<bool> ForgetAsync(string key, CancellationToken cancellation = default)
    {
        var target = $"/v1/devices/{KeyPath.Encode(key)}";
        var call = _requests.Write("device.forget", HttpMethod.Delete, target, body: default, WriteOptions.Default);
        var response = await _dispatcher.SendAsync(call, cancellation);
        // Only the code "absent" means that there is no such device. Any other 404 is an error.
        if (response.Status is HttpStatusCode.NotFound && response.Failure.Code != "absent")
        {
            throw new RaftClusterException(response.Failure, endpoint: null);
        }

        return response.Status is not HttpStatusCode.NotFound;
    }

    private static List<DeviceInfo> Read(ReadOnlyMemory<byte> page)
    {
        try
        {
            using var json = JsonDocument.Parse(page);
            return [.. json.RootElement.GetProperty("items").EnumerateArray().Select(DeviceOf)];
        }
        catch (Exception other) when (other is JsonException or KeyNotFoundException or InvalidOperationException)
        {
            throw Requests.Malformed("a list of devices", inner: other);
        }
    }

    private static DeviceInfo DeviceOf(JsonElement row)
    {
        var value = row.GetProperty("value");
        return new DeviceInfo(
            row.GetProperty("key").GetString()!,
            value.TryGetProperty("token", out var token) ? token.GetString() : null,
            value.GetProperty("number").GetInt64(),
            row.GetProperty("revision").GetInt64(),
            value.GetProperty("refused").GetArrayLength()
        );
    }
}
