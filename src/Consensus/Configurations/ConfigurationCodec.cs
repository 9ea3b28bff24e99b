using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Configurations;

/// <summary>
/// Encodes and decodes a cluster configuration, for log entries, snapshots and the disk.
/// docs/internals/formats/configuration.md describes the format.
/// </summary>
internal static class ConfigurationCodec
{
    /// <summary>The format that is written. It adds two promotions, and <see cref="OutgoingVoter"/>.</summary>
    private const byte Format = 7;

    private const byte FormatWithReplicas = 6;

    private const byte FormatWithPriorities = 5;

    /// <summary>
    /// The format that adds the nonce, a random number that a new cluster draws once; 0 means that it has none.
    /// </summary>
    private const byte FormatWithNonce = 4;

    private const byte FormatWithoutStateVersion = 1;

    /// <summary>The promotion of a learner with <see cref="ConfiguredMember.IsPromotionAssigned"/>.</summary>
    private const byte AssignedAuto = 4;

    /// <summary>The promotion of a learner with <see cref="ConfiguredMember.IsVoteExpected"/>.</summary>
    private const byte ExpectedAuto = 5;

    /// <summary>The role of a voter with <see cref="ConfiguredMember.IsOutgoing"/>.</summary>
    private const byte OutgoingVoter = 3;

    private const ushort NoPriority = ushort.MaxValue;

    // More than two addresses of 255 bytes, two names and the numbers need.
    private const int MaxMemberLength = 800;

    public static byte[] Encode(ClusterConfiguration configuration)
    {
        var bytes = new byte[MaxMemberLength * (configuration.Members.Length + 1)];
        var writer = new SpanWriter(bytes);
        writer.U8(Format);
        writer.U16(checked((ushort)configuration.StateVersion));
        writer.U64(configuration.Nonce);
        writer.U16(checked((ushort)configuration.Members.Length));
        foreach (var member in configuration.Members)
        {
            writer.U8(member.IsOutgoing ? OutgoingVoter : (byte)member.Role);
            writer.U8(
                member.IsPromotionAssigned ? AssignedAuto
                : member.IsVoteExpected ? ExpectedAuto
                : (byte)member.Promotion
            );
            writer.ShortText(member.Id);
            writer.ShortText(Addresses.Format(member.Member.Url));
            writer.ShortText(member.Member.Peer.ToString());
            writer.U16(checked((ushort)(member.AssignedPriority ?? NoPriority)));
            writer.U8(member.IsReplica ? (byte)1 : (byte)0);
            writer.ShortText(member.Zone ?? "");
        }

        return bytes[..writer.Offset];
    }

    /// <summary>The format, when only a newer version of this code knows it; null otherwise.</summary>
    public static byte? NewerFormat(ReadOnlySpan<byte> bytes) =>
        bytes.Length > 0 && bytes[0] > Format ? bytes[0] : null;

    /// <exception cref="InvalidDataException">The bytes are not a configuration that this version can read.</exception>
    public static ClusterConfiguration Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = SpanReader.OfUntrusted(bytes);
        if (reader.U8() is var format && format is < FormatWithoutStateVersion or > Format)
        {
            throw new InvalidDataException(
                $"the membership configuration has unsupported format {format}; this version reads "
                    + $"{FormatWithoutStateVersion} to {Format}"
            );
        }

        var stateVersion = format == FormatWithoutStateVersion ? 0 : reader.U16();
        var nonce = format >= FormatWithNonce ? reader.U64() : 0;
        var members = new List<ConfiguredMember>();
        for (var left = reader.U16(); left > 0; left--)
        {
            var member = ReadMember(ref reader, format);
            if (format >= FormatWithPriorities)
            {
                member = member with { AssignedPriority = ReadPriority(ref reader) };
            }

            members.Add(format >= FormatWithReplicas ? ReadReplicaAndZone(ref reader, member) : member);
        }

        // Reject trailing bytes, an impossible number of members, and duplicate names.
        if (
            reader.Remaining > 0
            || members.Count is 0 or > ClusterConfiguration.MaximumMembers
            || members.Select(member => member.Id).Distinct(StringComparer.Ordinal).Count() != members.Count
        )
        {
            throw new InvalidDataException(
                $"invalid membership configuration: {members.Count} members and {reader.Remaining} trailing bytes"
            );
        }

        return new ClusterConfiguration(members, stateVersion) { Nonce = nonce };
    }

    private static ConfiguredMember ReadMember(ref SpanReader reader, byte format)
    {
        var roleCode = reader.U8();
        var isOutgoing = roleCode == OutgoingVoter && format == Format;
        var role = isOutgoing ? MemberRole.Voter : (MemberRole)roleCode;
        var code = reader.U8();
        var isAssigned = code == AssignedAuto && format == Format;
        var isExpected = code == ExpectedAuto && format == Format;
        var promotion = isAssigned || isExpected ? Promotion.Auto : (Promotion)code;
        var id = reader.ShortText();
        var url = reader.ShortText();
        var peer = reader.ShortText();

        // ReadUrl and ReadPeer return an error message, or null for a valid address.
        if (
            !Enum.IsDefined(role)
            || !Enum.IsDefined(promotion)
            || !NodeName.IsValid(id)
            || Addresses.ReadUrl(url, out var readUrl) is not null
            || Addresses.ReadPeer(peer, out PeerAddress readPeer) is not null
        )
        {
            throw new InvalidDataException(
                $"invalid membership configuration: member '{id}' at '{url}' and '{peer}', role {role}, promotion "
                    + $"{promotion}"
            );
        }

        return new ConfiguredMember(new Member(id, readUrl, readPeer), role, promotion)
        {
            IsPromotionAssigned = isAssigned,
            IsVoteExpected = isExpected,
            IsOutgoing = isOutgoing,
        };
    }

    private static ConfiguredMember ReadReplicaAndZone(ref SpanReader reader, ConfiguredMember member)
    {
        var replica = reader.U8();
        var zone = reader.ShortText();
        if (replica > 1 || (replica == 1 && member.IsVoter) || (zone != "" && !NodeName.IsValid(zone)))
        {
            throw new InvalidDataException(
                $"invalid membership configuration: member '{member.Id}', role {member.Role}, replica {replica}, zone "
                    + $"'{zone}'"
            );
        }

        return member with
        {
            IsReplica = replica == 1,
            Zone = zone == "" ? null : zone,
        };
    }

    private static int? ReadPriority(ref SpanReader reader) =>
        (int)reader.U16() switch
        {
            NoPriority => null,
            <= ConfiguredMember.MaxPriority and var priority => priority,
            var invalid => throw new InvalidDataException(
                $"invalid membership configuration: a member has priority {invalid}"
            ),
        };
}
