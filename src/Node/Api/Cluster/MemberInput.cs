using System.Globalization;
using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Membership;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>
/// Parses and validates the body of a request that adds or changes a member. Each method that reads returns the first
/// error, or null.
/// </summary>
internal static class MemberInput
{
    private static readonly string[] _moveFlags = ["force", "self"];

    private static readonly string[] _fields =
    [
        "id",
        "url",
        "peer",
        "role",
        "promote",
        "priority",
        "zone",
        "weight",
        "replica",
        "nodeZone",
        .. _moveFlags,
    ];

    /// <summary>Reads the fields of a body. All except the numbers and the flags must be strings.</summary>
    public static Problem? ReadFields(byte[] body, out Dictionary<string, string> fields)
    {
        fields = new Dictionary<string, string>(StringComparer.Ordinal);
        try
        {
            using var json = JsonDocument.Parse(body);
            var reader = new ObjectReader(json.RootElement, inTextOrder: true);
            var values = _fields.ToDictionary(
                name => name,
                name =>
                    name is "weight" or "priority" or "replica" or "force" or "self"
                        ? reader.Optional(name)?.GetRawText()
                        : reader.Text(name)
            );
            // This records an error for any unknown or duplicate field.
            reader.End();
            if (reader.Fault is { } fault)
            {
                return Rejections.OfInput(fault);
            }

            // Keep only the fields that the body has.
            fields = json.RootElement.EnumerateObject().ToDictionary(field => field.Name, field => values[field.Name]!);
            return CheckMoveFlags(fields, isMove: fields.ContainsKey("url") || fields.ContainsKey("peer"));
        }
        catch (JsonException exception)
        {
            return Problem.Malformed("body", $"the body is not JSON: {exception.Message}");
        }
        catch (InvalidOperationException)
        {
            return Problem.Malformed("body", "the body is not JSON: a string is not UTF-8");
        }
    }

    public static Problem? ReadAddition(Dictionary<string, string> fields, out MemberChange.Add? addition)
    {
        addition = null;
        if ((Require(fields, "id") ?? Require(fields, "url") ?? Require(fields, "peer")) is { } missing)
        {
            return missing;
        }

        if (CheckMoveFlags(fields, isMove: false) is { } badFlag)
        {
            return badFlag;
        }

        if (SpecifiesPlacement(fields))
        {
            return Problem.Malformed(
                fields.ContainsKey("zone") ? "zone" : "weight",
                "a new member takes its zone and weight from its options --zone and --weight; PATCH changes "
                    + "them later"
            );
        }

        if (fields.ContainsKey("priority"))
        {
            return Problem.Malformed(
                "priority",
                "a new member takes its priority from its option --priority; PATCH changes it later"
            );
        }

        var id = fields["id"];
        if (!NodeName.IsValid(id))
        {
            return Problem.Malformed("id", $"the id '{id}' is not a valid name: {NodeName.Form}");
        }

        if (ReadUrl(fields["url"], out var url) is { } badUrl)
        {
            return badUrl;
        }

        if (ReadPeer(fields["peer"], out var peer) is { } badPeer)
        {
            return badPeer;
        }

        if (ReadPromotion(fields, out var promotion) is { } badPromotion)
        {
            return badPromotion;
        }

        if (fields.GetValueOrDefault("role", "learner") != "learner")
        {
            return Problem.Malformed(
                "role",
                "a new member must start in the role of a learner; it is promoted to voter when it has caught up"
            );
        }

        var replica = fields.GetValueOrDefault("replica", "false");
        if (replica is not ("true" or "false"))
        {
            return Problem.Malformed("replica", "replica must be true or false");
        }

        if (replica == "true" && promotion is not (null or Promotion.Never))
        {
            return Problem.Malformed("promote", "promote must be 'never' for a read replica");
        }

        if (ReadNodeZone(fields, out var zone) is { } badZone)
        {
            return badZone;
        }

        addition = new MemberChange.Add(new Member(id, url, peer), promotion ?? Promotion.Auto)
        {
            // Only a joining node sends nodeZone. Its promotion is its own option, which an operator's overrules.
            IsPromotionAssigned = promotion is not null && zone is null,
            IsReplica = replica == "true",
            Zone = zone is "" ? null : zone,
        };
        return null;
    }

    public static Problem? ReadAlteration(
        string id,
        Dictionary<string, string> fields,
        out MemberChange.Alter? alteration
    )
    {
        alteration = null;
        if (fields.GetValueOrDefault("id", id) != id)
        {
            return Problem.Malformed("id", "the id of a member can't be changed");
        }

        if (fields.ContainsKey("replica"))
        {
            return Problem.Malformed(
                "replica",
                "replica can't be changed: whether a member is a read replica is fixed when it joins"
            );
        }

        if (fields.Count == 0)
        {
            return Problem.Malformed(
                "body",
                "the body changes nothing: specify url, peer, role, promote, priority, zone or weight"
            );
        }

        // What the body does not have stays null, and so unchanged.
        Uri? url = null;
        if (fields.TryGetValue("url", out var urlText) && ReadUrl(urlText, out url) is { } badUrl)
        {
            return badUrl;
        }

        PeerAddress? peer = null;
        if (fields.TryGetValue("peer", out var peerText) && ReadPeer(peerText, out peer) is { } badPeer)
        {
            return badPeer;
        }

        if (ReadPromotion(fields, out var promotion) is { } badPromotion)
        {
            return badPromotion;
        }

        if (ReadRole(fields, out var role) is { } badRole)
        {
            return badRole;
        }

        if (ReadNumber(fields, "priority", ConfiguredMember.MaxPriority, out var priority) is { } badPriority)
        {
            return badPriority;
        }

        if (ReadNodeZone(fields, out var zone) is { } badZone)
        {
            return badZone;
        }

        alteration = new MemberChange.Alter(id)
        {
            Zone = zone,
            Url = url,
            Peer = peer,
            Role = role,
            Promotion = promotion,
            Priority = priority,
            IsForced = fields.GetValueOrDefault("force") == "true",
            IsAnnouncement = fields.GetValueOrDefault("self") == "true",
        };
        return null;
    }

    /// <summary>Whether a body specifies the member's zone or weight for placed tables.</summary>
    public static bool SpecifiesPlacement(Dictionary<string, string> fields) =>
        fields.ContainsKey("zone") || fields.ContainsKey("weight");

    /// <summary>Reads an integer from 0 to <paramref name="max"/>. The value is null if the body has none.</summary>
    public static Problem? ReadNumber(Dictionary<string, string> fields, string name, int max, out int? value)
    {
        value = null;
        if (!fields.TryGetValue(name, out var text))
        {
            return null;
        }

        if (!int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) || number > max)
        {
            return Problem.Malformed(name, $"{name} must be an integer from 0 to {max}");
        }

        value = number;
        return null;
    }

    private static Problem? CheckMoveFlags(Dictionary<string, string> fields, bool isMove) =>
        Array.Find(_moveFlags, flag => fields.TryGetValue(flag, out var text) && !(isMove && text is "true" or "false"))
            is { } name
            ? Problem.Malformed(name, $"{name} must be true or false, and applies only to a change of url or peer")
            : null;

    private static Problem? ReadNodeZone(Dictionary<string, string> fields, out string? zone)
    {
        zone = fields.GetValueOrDefault("nodeZone");
        return string.IsNullOrEmpty(zone) || NodeName.IsValid(zone)
            ? null
            : Problem.Malformed("nodeZone", $"the nodeZone '{zone}' is not a valid name: {NodeName.Form}");
    }

    private static Problem? Require(Dictionary<string, string> fields, string name) =>
        fields.ContainsKey(name) ? null : Problem.Malformed(name, $"{name} is missing");

    private static Problem? ReadUrl(string text, out Uri url) =>
        Addresses.ReadUrl(text, out url) is { } error ? Problem.Malformed("url", $"the url '{text}' {error}") : null;

    private static Problem? ReadPeer(string text, out PeerAddress peer) =>
        Addresses.ReadPeer(text, out peer) is { } error
            ? Problem.Malformed("peer", $"the peer '{text}' {error}")
            : null;

    /// <summary>Reads the field <c>promote</c>. The value is null if the body has none.</summary>
    private static Problem? ReadPromotion(Dictionary<string, string> fields, out Promotion? promotion)
    {
        promotion = null;
        if (!fields.TryGetValue("promote", out var text))
        {
            return null;
        }

        promotion = MemberWords.Promotion(text);
        return promotion is null
            ? Problem.Malformed("promote", $"promote must be 'auto', 'manual' or 'never', not '{text}'")
            : null;
    }

    /// <summary>Reads the field <c>role</c>. The value is null if the body has none.</summary>
    private static Problem? ReadRole(Dictionary<string, string> fields, out MemberRole? role)
    {
        role = null;
        if (!fields.TryGetValue("role", out var text))
        {
            return null;
        }

        role = MemberWords.Role(text);
        return role is null ? Problem.Malformed("role", $"role must be 'voter' or 'learner', not '{text}'") : null;
    }
}
