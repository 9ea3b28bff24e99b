using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// A list of entity tags (RFC 9110, 8.8.3). Ours are strong and hold a revision: <c>"42"</c>. Any other
/// well-formed tag is accepted and left out, because it can match no row.
/// </summary>
/// <param name="Strong">The revisions of the strong tags.</param>
/// <param name="Weak">The revisions of the weak tags, which only a weak comparison sees.</param>
internal sealed record EntityTags(bool Any, ImmutableArray<long> Strong, ImmutableArray<long> Weak)
{
    public const string Form = "a list of entity tags in double quotes, or *";

    /// <summary>
    /// Parses a header's value, such as <c>"42", W/"7"</c>. False if it is malformed or has too many tags.
    /// </summary>
    public static bool TryParse(ReadOnlySpan<char> text, [NotNullWhen(true)] out EntityTags? tags)
    {
        tags = null;
        text = text.Trim(" \t");
        if (text is "*")
        {
            tags = new EntityTags(Any: true, Strong: [], Weak: []);
            return true;
        }

        var strong = ImmutableArray.CreateBuilder<long>(1);
        ImmutableArray<long>.Builder? weak = null;
        var count = 0;
        while (true)
        {
            // Empty members count for nothing (RFC 9110, 5.6.1).
            text = text.TrimStart(" \t,");
            if (text.IsEmpty && count > 0)
            {
                tags = new EntityTags(Any: false, strong.DrainToImmutable(), weak?.DrainToImmutable() ?? []);
                return true;
            }

            var isWeak = text.StartsWith("W/");
            text = isWeak ? text[2..] : text;
            if (text.IsEmpty || text[0] != '"')
            {
                return false;
            }

            // A tag is the text between two quotes, and has no spaces or control characters.
            text = text[1..];
            var closingQuote = text.IndexOf('"');
            if (closingQuote < 0 || text[..closingQuote].ContainsAnyInRange('\0', ' '))
            {
                return false;
            }

            if (TryParseRevision(text[..closingQuote], out var revision))
            {
                if (isWeak)
                {
                    weak ??= ImmutableArray.CreateBuilder<long>();
                    weak.Add(revision);
                }
                else
                {
                    strong.Add(revision);
                }
            }

            text = text[(closingQuote + 1)..].TrimStart(" \t");
            if (++count > FieldLimits.MaximumRevisions)
            {
                return false;
            }

            if (!text.IsEmpty && text[0] != ',')
            {
                return false;
            }
        }
    }

    /// <summary>Whether no row ever has one of these tags.</summary>
    public bool MatchNothing => !Any && Strong.IsEmpty && Weak.IsEmpty;

    /// <summary>
    /// The precondition of <c>If-Match</c>. It uses the strong comparison, so a weak tag never matches.
    /// </summary>
    public Precondition IfMatch() => Any ? Precondition.Exists : new Precondition(PreconditionKind.RevisionIn, Strong);

    /// <summary>
    /// The precondition of <c>If-Match</c> together with <c>If-None-Match</c>. It can't express <c>*</c> together with
    /// a list, which writes therefore reject.
    /// </summary>
    public Precondition IfMatchExcept(EntityTags none)
    {
        var allowed = none.IfNoneMatch();
        return new Precondition(PreconditionKind.RevisionIn, Strong.RemoveAll(revision => !allowed.Accepts(revision)));
    }

    /// <summary>Explains why <c>If-Match</c> failed although it names the current revision; otherwise null.</summary>
    public string? WeakTagHint(long revision) =>
        Weak.Contains(revision)
            ? $". If-Match never accepts the weak tag W/\"{revision}\". Remove W/, or turn off the proxy's compression"
            : null;

    /// <summary>
    /// The precondition of <c>If-None-Match</c>. It uses the weak comparison, so a weak tag matches like a strong one.
    /// </summary>
    public Precondition IfNoneMatch()
    {
        var revisions = Weak.IsEmpty ? Strong : Strong.AddRange(Weak);
        if (Any)
        {
            return Precondition.Absent;
        }

        if (revisions.IsEmpty)
        {
            return Precondition.None;
        }

        return new Precondition(PreconditionKind.RevisionNotIn, revisions);
    }

    /// <summary>Accepts only the canonical form of a revision: "042" is a different tag from "42".</summary>
    private static bool TryParseRevision(ReadOnlySpan<char> text, out long revision) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out revision)
        && revision > 0
        && text[0] != '0';
}
