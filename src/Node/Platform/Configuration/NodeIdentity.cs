using System.Collections.Immutable;
using System.Globalization;
using System.IO.Hashing;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>
/// The content of <c>identity.json</c>, which records the node and cluster that a data folder belongs to. It keeps a
/// node from starting on another node's data.
/// </summary>
public sealed record NodeIdentity
{
    public const int CurrentFormat = 1;

    public required int Format { get; init; }

    public required string Cluster { get; init; }

    /// <summary>The cluster's id: 16 hexadecimal digits.</summary>
    public required string ClusterId { get; init; }

    /// <summary>The history's epoch: 1, and one more for each backup restored.</summary>
    public required int Epoch { get; init; }

    public required string Node { get; init; }

    /// <summary>The base URL of its HTTP API when the folder was made.</summary>
    public required string Http { get; init; }

    /// <summary>Its peer address when the folder was made.</summary>
    public required string Peer { get; init; }

    /// <summary>
    /// The members when the folder was made, in the syntax of <c>--members</c>. The current members are in the file
    /// <c>configuration</c>.
    /// </summary>
    public required ImmutableArray<string> Members { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Replica { get; init; }

    /// <summary>Null in a file of an earlier release that does not record it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public LastStart? LastStart { get; init; }

    /// <summary>The identity that a node with these options has when it is new.</summary>
    public static NodeIdentity Of(NodeOptions options) =>
        new()
        {
            Format = CurrentFormat,
            Cluster = options.Cluster,
            ClusterId = options.ClusterId.ToString("x16", CultureInfo.InvariantCulture),
            Epoch = 1,
            Node = options.Node,
            Http = Addresses.Format(options.Http),
            Peer = options.Peer.ToString(),
            Members = [.. options.Members.Select(Addresses.Format)],
            Replica = options.Replica,
            LastStart = new LastStart().Then(LastStart.Of(options)),
        };

    /// <summary>
    /// Why a node with this identity must not use a folder that has the identity <paramref name="stored"/>; null if it
    /// may.
    /// </summary>
    /// <param name="specified">
    /// Which parts of this identity were specified; the others are taken from the folder. Addresses and members may
    /// change.
    /// </param>
    public string? ConflictWith(NodeIdentity stored, SpecifiedOptions specified) =>
        stored switch
        {
            { Format: not CurrentFormat } => $"has format {stored.Format}; this version reads {CurrentFormat}",
            _ when specified.Cluster && stored.Cluster != Cluster =>
                $"belongs to cluster '{stored.Cluster}', not to '{Cluster}'",
            _ when stored.Node != Node => $"belongs to node '{stored.Node}', not to '{Node}'",
            { Replica: true } when !Replica => "belongs to a read replica: add --replica, or name an empty directory",
            { Replica: false } when Replica => "does not belong to a read replica: give --replica an empty directory",
            _ when specified.ClusterId && stored.ClusterId != ClusterId =>
                $"belongs to cluster {stored.ClusterId}, not to {ClusterId}",
            _ => null,
        };

    /// <summary>The node with its stored addresses: those among the members, or else those of this file.</summary>
    internal Member SelfIn(ClusterConfiguration? members)
    {
        // A node wrote these addresses itself, so the parsers' errors are not checked.
        _ = Addresses.ReadUrl(Http, out var url);
        _ = Addresses.ReadPeer(Peer, out var peer);
        return members?.Find(Node)?.Member ?? new Member(Node, url, peer);
    }

    /// <summary>Whether the cluster's id or a member can't be parsed, although the format is this release's.</summary>
    internal bool IsMalformed()
    {
        var isMalformed = !ulong.TryParse(
            ClusterId,
            NumberStyles.AllowHexSpecifier,
            CultureInfo.InvariantCulture,
            out _
        );
        if (!Members.IsEmpty)
        {
            _ = MemberList.Read(string.Join(',', Members), _ => isMalformed = true);
        }

        return isMalformed && Format == CurrentFormat;
    }

    internal byte[] ToJson() =>
        WithChecksum(JsonSerializer.SerializeToUtf8Bytes(this, IdentityJson.Default.NodeIdentity));

    /// <summary>Appends a checksum, unless there is one. It also covers the fields of later releases.</summary>
    internal static byte[] WithChecksum(byte[] json)
    {
        if (json.AsSpan().IndexOf(ChecksumField) >= 0)
        {
            return json;
        }

        byte[] fields = [.. json.AsSpan(0, json.AsSpan().LastIndexOf((byte)'}')).TrimEnd("\r\n "u8), .. ",\n  "u8];
        return [.. fields, .. ChecksumOf(fields), .. "\n}"u8];
    }

    /// <returns>Null when it is not an identity, or does not match its checksum.</returns>
    internal static NodeIdentity? Read(ReadOnlySpan<byte> json)
    {
        if (json.IndexOf(ChecksumField) is >= 0 and var at && !json[at..].StartsWith(ChecksumOf(json[..at])))
        {
            return null;
        }

        try
        {
            return JsonSerializer.Deserialize(json, IdentityJson.Default.NodeIdentity);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static ReadOnlySpan<byte> ChecksumField => "\"checksum\": "u8;

    private static byte[] ChecksumOf(ReadOnlySpan<byte> fields) =>
        [.. ChecksumField, .. Encoding.ASCII.GetBytes($"\"{XxHash3.HashToUInt64(fields):x16}\"")];
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    WriteIndented = true,
    NewLine = "\n",
    RespectNullableAnnotations = true
)]
[JsonSerializable(typeof(NodeIdentity))]
internal sealed partial class IdentityJson : JsonSerializerContext;
