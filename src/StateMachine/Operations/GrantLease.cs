using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.StateMachine;

public abstract partial record Operation
{
    /// <summary>
    /// Creates a lease. Unless the client chooses an id, it derives from this transaction's revision, and differs from
    /// those of all existing leases.
    /// </summary>
    /// <param name="TtlMs">How long it lasts without a keep-alive, in milliseconds; at least 1.</param>
    /// <param name="Owner">A label for people that names the requester.</param>
    public sealed record GrantLease(long TtlMs, string? Owner) : Operation(SystemTables.Leases)
    {
        private const int MaxScopes = byte.MaxValue;

        // A scope is a table's name, a slash and a key prefix.
        private const int MaxScopeLength = FieldLimits.MaximumTableLength + 1 + FieldLimits.MaximumKeyLength;

        /// <summary>
        /// The scopes (tables or key prefixes) that its creator's token is limited to; empty for no limit. Needs a
        /// later entry format.
        /// </summary>
        public ImmutableArray<string> On { get; init; } = [];

        /// <summary>The id that the client chose; 0 to generate one. Needs a later entry format.</summary>
        public long Id { get; init; }

        /// <summary>
        /// Whether it may have more rows than <see cref="Leases.LeaseRecord.MaximumRows"/>. Needs a later entry format.
        /// </summary>
        public bool IsLarge { get; init; }

        /// <summary>Whether it uses a field that only the extended encoding has.</summary>
        private bool IsExtended => On.Length > 0 || Id > 0 || IsLarge;

        internal override OperationKind Kind =>
            IsExtended ? OperationKind.GrantExtendedLease : OperationKind.GrantLease;

        internal override string Label => "grant-lease";

        internal override bool Grows => true;

        /// <summary>No keys are checked against scopes and guards: leases have their own access rules.</summary>
        public override TouchedKeys[] Touches() => [];

        internal static GrantLease Read(scoped ref SpanReader reader, bool isExtended)
        {
            var ttl = reader.ReadTtl();
            var grantedTo = reader.ReadOwner();
            var grant = new GrantLease(ttl, grantedTo.Length == 0 ? null : grantedTo);
            return isExtended ? ReadExtension(ref reader, grant) : grant;
        }

        internal override void Write(ByteWriter writer)
        {
            writer.WriteTtl(TtlMs);
            writer.WriteOwner(Owner ?? "");
            if (IsExtended)
            {
                writer.Flag(IsLarge);
                Expect.That(Id >= 0, "a lease id must not be negative");
                writer.I64(Id);
                Expect.That(On.Length <= MaxScopes, "a lease's scopes must be within their limit");
                writer.U8((byte)On.Length);
                foreach (var scope in On)
                {
                    writer.Text(scope, MaxScopeLength, "a scope must be within its limit");
                }
            }
        }

        internal override OperationResult? Evaluate(in OperationContext context)
        {
            var rows = context.Rows;
            if (Id > 0 && LeftOverLeases.Has(rows, Id))
            {
                rows.Delete(SystemTables.Leases, LeaseRecord.KeyOf(Id));
            }

            if (Id > 0 && rows.Find(SystemTables.Leases, LeaseRecord.KeyOf(Id)) is not null)
            {
                return context.Fail(
                    FailureKind.LeaseExists,
                    string.Create(NumberFormatInfo.InvariantInfo, $"there is a lease {Id} already")
                );
            }

            var id = Id > 0 ? Id : LeaseRules.FindUnusedId(rows);
            LeaseRules.Create(
                rows,
                id,
                new LeaseRecord(TtlMs, Implicit: false, rows.Time, Owner) { On = On, IsLarge = IsLarge }
            );
            return new OperationResult.LeaseGranted(id, TtlMs);
        }

        private protected override string Details() =>
            (Id > 0 ? $"{Id} for {TtlMs} ms" : $"for {TtlMs} ms")
            + (Owner is null ? "" : " to " + BytesText.Format(Owner))
            + (On.IsEmpty ? "" : " on " + string.Join(' ', On.Select(BytesText.Format)));

        private protected override void WriteDetails(Utf8JsonWriter json)
        {
            if (Id > 0)
            {
                json.WriteNumber("lease", Id);
            }

            json.WriteNumber("ttlMs", TtlMs);
            if (Owner is not null)
            {
                json.WriteString("owner", Owner);
            }
        }

        private static GrantLease ReadExtension(scoped ref SpanReader reader, GrantLease grant)
        {
            var isLarge = reader.Flag("flags");
            var id = reader.I64("lease id");
            reader.Require(id >= 0, "lease id is negative");
            return grant with { IsLarge = isLarge, Id = id, On = ReadScopes(ref reader) };
        }

        private static ImmutableArray<string> ReadScopes(scoped ref SpanReader reader)
        {
            var count = reader.U8("scope count");
            var scopes = ImmutableArray.CreateBuilder<string>(count);
            for (var i = 0; i < count; i++)
            {
                scopes.Add(reader.Text(MaxScopeLength, "scope"));
            }

            return scopes.MoveToImmutable();
        }
    }
}

public abstract partial record OperationResult
{
    /// <summary>A lease was created.</summary>
    /// <param name="TtlMs">How long it lasts without a keep-alive, in milliseconds.</param>
    public sealed record LeaseGranted(long Id, long TtlMs) : OperationResult
    {
        internal static LeaseGranted Read(scoped ref SpanReader reader) =>
            new(reader.I64("lease"), reader.I64("lease time"));

        internal override void Write(ByteWriter writer)
        {
            writer.U8((byte)ResultKind.LeaseGranted);
            writer.WriteNumbers(Id, TtlMs);
        }
    }
}
