"""Large values as pages: their heads, patches, formats and cache."""
