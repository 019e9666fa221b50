"""Text analysis: turns texts into terms, with stems and phonetic codes."""
