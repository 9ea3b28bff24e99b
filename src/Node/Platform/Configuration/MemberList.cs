using System.Collections.Immutable;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>Reads a list of members: <c>n1=http://127.0.0.1:8001/127.0.0.1:7001,n2=…</c>.</summary>
internal static class MemberList
{
    private const string Syntax =
        "a member must be written as ID=http://HOST:PORT/HOST:PORT, its HTTP API before the slash and its peer "
        + "address after it";

    /// <summary>Parses the list, and skips each member that is invalid or collides with an earlier one.</summary>
    /// <returns>The valid members, ordered by id.</returns>
    public static ImmutableArray<Member> Read(string text, Action<string> reportError)
    {
        var members = new List<Member>();
        foreach (var item in text.Split(',', StringSplitOptions.TrimEntries))
        {
            if (ReadOne(item, reportError) is not { } member)
            {
                continue;
            }

            if (members.Find(other => other.Id == member.Id || Addresses.Collide(other, member)) is { } other)
            {
                reportError(
                    $"has both '{Addresses.Format(member)}' and '{Addresses.Format(other)}': ids and addresses must "
                        + "differ"
                );
                continue;
            }

            members.Add(member);
        }

        return [.. members.OrderBy(member => member.Id, StringComparer.Ordinal)];
    }

    private static Member? ReadOne(string item, Action<string> reportError)
    {
        var equalsSign = item.IndexOf('=', StringComparison.Ordinal);
        // The URL has slashes of its own, so the last one separates it from the peer address.
        var slash = item.LastIndexOf('/');
        if (equalsSign < 1 || slash < equalsSign)
        {
            reportError($"'{item}': {Syntax}");
            return null;
        }

        var id = item[..equalsSign];
        var url = item[(equalsSign + 1)..slash];
        var peer = item[(slash + 1)..];
        var error = NodeName.IsValid(id) ? null : $"'{id}' is not a valid name: {NodeName.Form}";
        Uri? readUrl = null;
        PeerAddress? readPeer = null;
        // ReadUrl and ReadPeer return an error text, or null on success. Only the first error is reported.
        error ??= Addresses.ReadUrl(url, out readUrl) is { } badUrl ? $"'{url}' {badUrl}" : null;
        error ??= Addresses.ReadPeer(peer, out readPeer) is { } badPeer ? $"'{peer}' {badPeer}" : null;
        if (error is not null)
        {
            reportError($"'{item}': {error}");
            return null;
        }

        return new Member(id, readUrl!, readPeer!);
    }
}
