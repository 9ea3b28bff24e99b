using System.Collections.Immutable;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Shared tables that another site offers, although the definitions here don't list that site. It has probably just
/// been added to them elsewhere. The link skips their changes, so its position does not promise a session those.
/// </summary>
/// <param name="Since">The link's position before it skipped the first such change.</param>
internal sealed record UnlistedTables(long Since, ImmutableArray<string> Names);
